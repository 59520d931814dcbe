// Package load asks a cluster at a steady rate and writes down what it answered.
//
// The rate is kept whatever the cluster does: a call begins when its turn has come, not when an
// earlier one has been answered, and its time counts from that turn. So a cluster that stands
// still for a second delays every call that was due in that second.
//
// Each client has a home, the node that it asks first. If that node says that it cannot answer,
// the client asks the next one, within the same deadline. Every attempt is an event of the
// history, so that package oracle knows which hits may have been taken without an answer.
package load
