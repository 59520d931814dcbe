package gossip

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"github.com/weir-io/weir/internal/base/condition"
)

// How the gossip keys of two nodes can differ, and what to do then.
const (
	otherKey = "encrypts gossip with a key that this node lacks: " +
		"give the node that differs a member's file of --gossip-keys, WEIR_GOSSIP_KEYS_TEXT or embedded secret"
	onlyHere  = "does not encrypt gossip, and this node does: start all nodes with the same --gossip-keys"
	onlyThere = "encrypts gossip, and this node does not: start all nodes with the same --gossip-keys"
)

// mismatch remembers that nodes with other gossip keys were met.
type mismatch struct {
	mu        sync.Mutex
	err       error     // guarded by mu; about a node that this one dialled
	met, said time.Time // guarded by mu; when that was, and when any was last logged
}

// refuse notes that the other side of a stream has other keys, and returns the error for that stream.
func (s *stream) refuse(how string) error {
	host, _, _ := net.SplitHostPort(s.RemoteAddr().String()) // the port may be that of an outgoing connection
	err := fmt.Errorf("a node on %s %s", host, how)
	m, now := &s.of.mismatch, time.Now()
	m.mu.Lock()
	if !s.inbound {
		m.err, m.met = err, now
	}
	if now.Sub(m.said) >= logRepeat {
		m.said = now
		s.of.log.Warn("node with other gossip keys refused", "reason", err, condition.Every(logRepeat))
	}
	m.mu.Unlock()
	if s.inbound {
		s.answerRefusal()
	}
	return err
}

// answerRefusal sends an error of memberlist. The other node probably cannot read it, which shows it that the
// keys differ. The rest of its message is read, since closing before that would reset the connection.
func (s *stream) answerRefusal() {
	answer := bytes.NewBuffer([]byte{errorMessage})
	text := struct{ Error string }{"this node's first gossip key is not in the other's file of --gossip-keys"}
	if codec.NewEncoder(answer, &codec.MsgpackHandle{}).Encode(text) != nil {
		return
	}
	if _, err := s.Write(answer.Bytes()); err == nil {
		_, _ = io.CopyN(io.Discard, s.Conn, maxStreamBytes) // until the other side closes, or memberlist's deadline
	}
}

// OtherKeys returns an error if this node has lately dialled one whose gossip keys do not fit its own.
func (g *Gossip) OtherKeys() error {
	m := &g.net.mismatch
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.met) > foreignMemory {
		return nil
	}
	return m.err
}
