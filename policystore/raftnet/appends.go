package raftnet

import (
	"net"

	"github.com/hashicorp/raft"
)

// NewAppends returns a transport for the appends of a leader, and for the requests for votes before them.
// It dials through the layer of cfg, and neither accepts from that layer nor closes it.
//
// raft pools its connections for ever, and closes them only together with those that it accepted. With a
// pool of their own, a former leader or candidate can close its connections and keep those of the leader.
func NewAppends(cfg raft.NetworkTransportConfig) *raft.NetworkTransport {
	cfg.Stream = dialOnly{cfg.Stream, make(chan struct{})}
	return raft.NewNetworkTransportWithConfig(&cfg)
}

type dialOnly struct {
	raft.StreamLayer
	closed chan struct{} // by Close, which raft calls once
}

func (d dialOnly) Accept() (net.Conn, error) {
	<-d.closed
	return nil, net.ErrClosed
}

func (d dialOnly) Close() error {
	close(d.closed)
	return nil
}
