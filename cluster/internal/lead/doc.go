// Package lead plans the work of raft's leader: which servers raft has, which of them vote, and
// which nodes may be members of the table.
//
// A [Servers] plans changes of raft's configuration, a [Members] finds the members. Both look at
// a [View], what the leader sees at one moment; a Servers compares it with what should be, and
// returns the next step. Its user, the leader, takes it and asks again. A step that failed or was
// overtaken is planned anew from the next view, so nothing has to be undone.
//
// The package is pure: it does no I/O, takes no lock and reads no clock. Times are durations
// since the process began. A machine starts anew with every term in which its node leads.
package lead
