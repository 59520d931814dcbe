package state

import weirv1 "github.com/weir-io/weir/proto/weir/v1"

// ProtocolEntry returns the log entry which records that all nodes have spoken a version of the peer protocol.
func ProtocolEntry(version uint32) ([]byte, error) {
	return encode(&weirv1.Command{Kind: &weirv1.Command_RaiseProtocol{RaiseProtocol: &weirv1.RaiseProtocol{Version: version}}})
}

func (st *State) raiseProtocol(c *weirv1.RaiseProtocol) Result {
	st.Protocol = max(st.Protocol, c.GetVersion())
	return st.result()
}
