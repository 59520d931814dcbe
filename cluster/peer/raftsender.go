package peer

import (
	"bufio"
	"bytes"
	"fmt"
	"net"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
)

// Accept waits for the next connection of another server. With TLS it carries that server's requests only.
func (l raftLayer) Accept() (net.Conn, error) {
	c, err := l.inlet.Accept()
	if err != nil {
		return nil, err
	}
	from := c.(*greeted).certified
	if from == "" {
		return c, nil
	}
	r := &raftRequests{Conn: c, from: from, in: recorder{Reader: bufio.NewReader(c)}}
	r.decoder = codec.NewDecoder(&r.in, &codec.MsgpackHandle{})
	return r, nil
}

// raftRequests is a connection on which a request of raft can be read only after its header was compared with the
// sender's certificate. It decodes each request ahead of raft's transport, which does not tell by which connection one came.
type raftRequests struct {
	net.Conn
	from     string
	in       recorder // has the unread part of the request that was checked last
	decoder  *codec.Decoder
	snapshot int64 // bytes of a snapshot that follow that request
	err      error // ends the connection
}

// Read returns bytes of requests that have passed.
func (r *raftRequests) Read(b []byte) (int, error) {
	if r.err == nil && r.in.record.Len() == 0 {
		if r.snapshot > 0 {
			n, err := r.in.Reader.Read(b[:min(int64(len(b)), r.snapshot)])
			r.snapshot -= int64(n)
			return n, err
		}
		r.err = r.next()
	}
	if r.err != nil {
		return 0, r.err
	}
	return r.in.record.Read(b)
}

// keptRecord is how many bytes of memory a connection keeps between two requests.
const keptRecord = 64 << 10

// next records and checks one request: a byte for its kind, as package raft numbers them, and its fields in MessagePack.
func (r *raftRequests) next() error {
	if r.in.record.Cap() > keptRecord {
		r.in.record = bytes.Buffer{}
	}
	kind, err := r.in.ReadByte()
	if err != nil {
		return err
	}
	var request raft.WithRPCHeader
	switch kind {
	case 0:
		request = new(raft.AppendEntriesRequest)
	case 1:
		request = new(raft.RequestVoteRequest)
	case 2:
		request = new(raft.InstallSnapshotRequest)
	case 3:
		request = new(raft.TimeoutNowRequest)
	case 4:
		request = new(raft.RequestPreVoteRequest)
	default:
		return fmt.Errorf("node %s sent a request of raft of the unknown kind %d", r.from, kind)
	}
	if err := r.decoder.Decode(request); err != nil {
		return err
	}
	if install, ok := request.(*raft.InstallSnapshotRequest); ok {
		r.snapshot = install.Size
	}
	return checkName(string(request.GetRPCHeader().ID), r.from)
}

// A recorder keeps what is read through it. As an io.ByteScanner it keeps the decoder from reading ahead.
type recorder struct {
	*bufio.Reader
	record bytes.Buffer
}

// Read reads and records.
func (r *recorder) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	r.record.Write(b[:n])
	return n, err
}

// ReadByte reads and records a byte.
func (r *recorder) ReadByte() (byte, error) {
	b, err := r.Reader.ReadByte()
	if err == nil {
		r.record.WriteByte(b)
	}
	return b, err
}

// UnreadByte takes the last byte back.
func (r *recorder) UnreadByte() error {
	err := r.Reader.UnreadByte()
	if err == nil {
		r.record.Truncate(r.record.Len() - 1)
	}
	return err
}
