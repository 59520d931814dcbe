// Package exchange carries items between two nodes. It tracks which items are queued, sent and answered.
//
// The sender's side is an [Outbox], which packs the items of many callers into frames and
// gives each caller its answers, and a [Breaker], which keeps items from a peer that does not
// answer. The receiver's side is an [Inbox], which remembers answers, so that a frame is
// applied at most once however often it is sent. A take whose caller stops waiting is cancelled
// from that memory, so that it does not count beside the answer that the caller gets elsewhere.
//
// All of them are state machines: they do no I/O, start no goroutine, take no lock and read
// no clock. Their user guards them, hands them the time as a duration since its process
// began, by the monotonic clock, and sends the frames and wakes the callers that they name.
// So the same code runs between real nodes and in a simulation.
package exchange
