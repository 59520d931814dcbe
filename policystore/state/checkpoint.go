package state

import (
	"github.com/weir-io/weir/internal/billing/spending"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A checkpoint of balances takes no policy version, and appears in neither the history nor the audit log.

// checkpoint stores what some balances have spent.
func (st *State) checkpoint(c *weirv1.Checkpoint) Result {
	if err := st.addSpending(c.GetEntries()); err != nil {
		return st.Refuse(ErrInvalid, "%v", err)
	}
	return st.result()
}

func (st *State) addSpending(encoded []byte) error {
	entries, err := spending.Read(encoded)
	if err == nil {
		st.Spending = st.Spending.With(entries)
	}
	return err
}

// encodeSpending returns all checkpoints as the record of a snapshot.
func (st *State) encodeSpending() (b []byte) {
	for p := range spending.Partitions {
		b = spending.Append(b, st.Spending.In(p))
	}
	return b
}
