// Package route routes each item to the node that decides it.
//
// A [Batch] is the asking node's side. It gives each charge to the owner of its partition, and follows
// redirects and newer tables. If the owner does not decide, it tries in this order: a member that passes
// the item on to the owner, the replica on the rights that it holds, and the limit's fail mode. Under fail
// mode local, the members that reach neither owner nor replica decide together: see side.go. A Batch makes
// one answer of the portions of an item: if one is refused, the others give back what they took. The table
// in portion.go has the states of a portion. A [Receiver] is the asked node's side: it answers the items of
// one frame.
//
// Both are machines: they do no I/O, start no goroutine, wait for nothing and read no clock. The
// caller steps them with a [Moment], the node's current state, and carries out the returned [Todo].
// A decision counts only if the lease or the loans behind it still hold at the next Moment. One
// goroutine uses a Batch or a Receiver. The stores that they decide in are safe for concurrent use.
package route
