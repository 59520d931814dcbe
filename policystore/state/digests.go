package state

import (
	"encoding/binary"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/policy"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// HashSecretsEntry returns the log entry that replaces some credentials by their digests.
func HashSecretsEntry(secrets *weirv1.HashSecrets) ([]byte, error) {
	return encode(&weirv1.Command{Kind: &weirv1.Command_HashSecrets{HashSecrets: secrets}})
}

// hashSecrets takes no policy version, because the records mean what they meant before.
func (st *State) hashSecrets(secrets *weirv1.HashSecrets) Result {
	e := st.Records.Edit()
	merge := st.Protocol >= format.MergedGrants // all nodes must reach one state, also those that have applied the entry as v0.11.0
	for _, c := range secrets.GetClients() {
		e.HashClient(c.GetDomain(), c.GetId(), policy.Aliases(c.GetAliases()), merge)
	}
	for _, l := range secrets.GetLists() {
		e.HashList(l.GetDomain(), l.GetName())
	}
	st.Records, st.Hashed = e.Table(), st.Index
	return st.result()
}

// addHashed reads a recordHashed.
func (st *State) addHashed(payload []byte) error {
	if len(payload) != 8 {
		return errDamaged
	}
	st.Hashed = binary.BigEndian.Uint64(payload)
	return nil
}
