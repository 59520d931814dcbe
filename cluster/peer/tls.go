package peer

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/security/certs"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Why two nodes cannot talk, of which only one has TLS. A node with TLS sends needsTLS as its refusal.
const (
	mixedRemedy = "give all nodes --tls-ca, --tls-cert and --tls-key, or none"
	needsTLS    = "the peer speaks TLS, and this node does not: " + mixedRemedy
	lacksTLS    = "this node speaks TLS, and the peer does not: " + mixedRemedy
)

// tlsHello is how a handshake of TLS begins.
var tlsHello = []byte{0x16, 0x03}

// handshakeTime returns how much longer a connection takes to open because of TLS.
func (i *Identity) handshakeTime() time.Duration {
	if i.TLS == nil {
		return 0
	}
	return event.MaxRoundTrip
}

// secureDialled puts TLS on a connection to a node, if this node has it. It returns the node's certified id,
// or "" without TLS.
func (i *Identity) secureDialled(raw net.Conn, to event.Process) (c net.Conn, certified string, err error) {
	if i.TLS == nil {
		return raw, "", nil
	}
	secure, certified, err := i.TLS.DialNode(raw, to.ID)
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		err = errHungUp
	}
	if err != nil {
		return raw, "", err
	}
	return secure, certified, nil
}

// secureAccepted is secureDialled for a connection that another node has dialled. It logs a refusal.
func (i *Identity) secureAccepted(raw net.Conn) (c net.Conn, certified string, err error) {
	if i.TLS == nil {
		return raw, "", nil
	}
	secure, certified, err := i.TLS.AcceptNode(raw)
	switch {
	case err == nil:
		return secure, certified, nil
	case certs.Plaintext(err) && !beginsAsNode(err): // a port scan or a health check
	case certs.Plaintext(err):
		i.log().Warn("connection of another node refused", "addr", host(raw), "reason", lacksTLS, condition.Repeats)
		var answer bytes.Buffer
		if writeMessage(&answer, nil, &weirv1.HelloResponse{Refused: needsTLS}) == nil {
			certs.TurnAway(raw, answer.Bytes())
		}
	case i.TLS.IsDerived() && isAlert(err): // the other end has expected an earlier process at this address
	case !broken(err):
		i.log().Warn("connection of another node refused", "addr", host(raw), "reason", err, condition.Repeats)
	}
	return raw, "", err
}

// beginsAsNode reports whether the plaintext that has failed a handshake begins as every purpose does.
func beginsAsNode(err error) bool {
	plaintext, _ := errors.AsType[tls.RecordHeaderError](err)
	return string(plaintext.RecordHeader[:]) == "weir-"
}

// logHello logs a connection that began with head instead of a purpose, if that is a handshake of TLS.
func (i *Identity) logHello(c net.Conn, head []byte) {
	if i.TLS == nil && bytes.HasPrefix(head, tlsHello) {
		i.log().Warn("connection of another node refused", "addr", host(c), "reason", needsTLS, condition.Repeats)
	}
}

// logTLS logs the failure of a connection that this node has dialled, if an operator must mend its TLS.
//
// Derived certificates have nothing to configure. Their handshake fails if the peer has stopped, or if another process has
// its address. A live peer that cannot be dialled is reported by the cluster.
func (i *Identity) logTLS(to event.Process, addr string, err error) {
	var reason string
	switch {
	case i.TLS.IsDerived():
		return
	case errors.Is(err, errNeedsTLS):
		reason = needsTLS
	case errors.Is(err, certs.ErrRefused), errors.Is(err, errHungUp):
		reason = err.Error()
	case isAlert(err):
		reason = "the peer refuses this node's certificate: compare their --tls-ca: " + err.Error()
	default:
		return
	}
	i.log().Warn("no connection to another node", "peer", to.ID, "addr", addr, "reason", reason,
		condition.Repeats, condition.Alert("PeerUnreachable"))
}

// isAlert reports whether err is an alert that the other end of a TLS connection has sent.
func isAlert(err error) bool {
	op, _ := errors.AsType[*net.OpError](err)
	return op != nil && op.Op == "remote error"
}

// errHungUp is how a node without TLS answers a handshake. A node that stops, or a proxy before one that is down, does the same.
var errHungUp = errors.New("the peer closed the connection in the TLS handshake, as one without TLS does: " + mixedRemedy)

// errNeedsTLS is the error of a greeting in plaintext to a node with TLS.
var errNeedsTLS = fmt.Errorf("%w: %s", errRefused, needsTLS)

// broken reports whether err is the connection's and says nothing of the other end's settings.
func broken(err error) bool {
	for _, target := range []error{io.EOF, io.ErrUnexpectedEOF, net.ErrClosed, os.ErrDeadlineExceeded, syscall.ECONNRESET, syscall.EPIPE} {
		if errors.Is(err, target) {
			return true
		}
	}
	return false
}

// checkName returns an error if a message names another sender than the certificate of its connection. certified
// is empty without TLS, when any name passes.
func checkName(named, certified string) error {
	if certified != "" && named != certified {
		return fmt.Errorf("the sender calls itself %.64q, but has the certificate of node %s", named, certified)
	}
	return nil
}
