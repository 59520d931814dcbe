package state

import (
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/policy"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// An InlineHash says whether the keys of inline limits are hashed with the cluster's secret. A switch between the
// two resets their counts, so a cluster pins one of them.
type InlineHash uint8

// The ways to hash the keys of inline limits.
const (
	InlineUnpinned InlineHash = iota // with the secret from policy version 1 on, as releases up to v0.3.0 do
	InlineKeyed                      // always with the secret
	InlineUnkeyed                    // never with the secret
)

// Entry returns the log entry that pins h.
func (h InlineHash) Entry() ([]byte, error) {
	return encode(&weirv1.Command{Kind: &weirv1.Command_PinInlineHash{PinInlineHash: h.proto()}})
}

func (h InlineHash) proto() *weirv1.PinInlineHash {
	return &weirv1.PinInlineHash{Keyed: h == InlineKeyed}
}

func inlineHashOf(c *weirv1.PinInlineHash) InlineHash {
	if c.GetKeyed() {
		return InlineKeyed
	}
	return InlineUnkeyed
}

// MayPinInlineHash reports whether the hash of inline keys is still open.
func (st *State) MayPinInlineHash() bool { return st.InlineHash == InlineUnpinned && st.Version == 0 }

func (st *State) pinInlineHash(c *weirv1.PinInlineHash) Result {
	if st.MayPinInlineHash() {
		st.InlineHash = inlineHashOf(c)
	}
	return st.result()
}

// addInlineHash adds a snapshot's record of the pinned hash.
func (st *State) addInlineHash(payload []byte) error {
	var c weirv1.PinInlineHash
	err := proto.Unmarshal(payload, &c)
	st.InlineHash = inlineHashOf(&c)
	return err
}

// InlineSecret returns the secret that the keys of inline limits are hashed with.
func (st *State) InlineSecret() policy.Secret {
	if st.InlineHash == InlineUnkeyed || st.MayPinInlineHash() {
		return policy.Secret{}
	}
	return st.Identity.Secret
}
