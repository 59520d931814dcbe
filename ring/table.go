package ring

// Partitions is the number of rows of every table.
const Partitions = 1024

// None stands in a row for no member.
const None int16 = -1

// An Epoch identifies a table: it is the raft index of the entry that made the table.
// A later table has a higher Epoch; 0 is before the first.
type Epoch uint64

// A Boot tells the processes of one node apart. A later process has a higher Boot.
type Boot uint64

// A MemberState says whether rows may lie on a member. The numbers are those of
// the wire protocol.
type MemberState uint8

// The states of a member.
const (
	Up      MemberState = iota + 1 // it answers
	Silent                         // its lease has ended: no rows, but it counts in M
	Leaving                        // it is being drained
)

// A Member is a node in the table's list.
type Member struct {
	ID       string // unique, without '#'
	Boot     Boot   // of its process
	Zone     string // may be empty
	PeerAddr string // host:port its peers and raft dial
	GRPCAddr string
	HTTPAddr string
	State    MemberState
}

// A RowState says what a row is doing. The numbers are those of the wire protocol.
type RowState uint8

// The states of a row.
const (
	Steady  RowState = iota + 1
	Moving           // to its target; no longer written
	Filling          // its target is being filled
)

// A Row is one partition's line. Owner, Replica and Target are places in
// Table.Members, or None.
type Row struct {
	Owner   int16
	Replica int16
	Target  int16
	State   RowState
	Since   Epoch // epoch at which Owner became the owner
	// ReplicaSince and TargetSince are the epochs at which Replica and Target came into
	// the row, in either place. With Since they name the stream that fills them.
	ReplicaSince, TargetSince Epoch
	Epoch                     Epoch // of the row's own last change
}

// A Table says who owns which partition. The zero Table has no members and owns
// nothing.
type Table struct {
	Epoch        Epoch    // raft index of the newest change
	Members      []Member // sorted by ID
	MembersEpoch Epoch    // raft index of the newest change of Members
	Rows         [Partitions]Row
}

// Empty returns a table without members, whose rows have no owner.
func Empty(epoch Epoch) *Table {
	t := &Table{Epoch: epoch}
	for p := range t.Rows {
		t.Rows[p] = Row{Owner: None, Replica: None, Target: None, State: Steady}
	}
	return t
}
