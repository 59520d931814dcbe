package proxy

import (
	"io"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/weir-io/weir/internal/attribute/httpsource"
)

// peekBody is readBody for a dry run. It has no deadline and evicts nobody, since both would break a request. A body
// that is too large, or that finds no room, is read only in part. It replaces r.Body by one that has all bytes.
func (p *Proxy) peekBody(r *http.Request) ([]byte, *httpsource.BodyError) {
	if r.ContentLength > int64(p.maxBody()) {
		return nil, p.bodyTooLarge()
	}
	peeked := &peekedBody{rest: r.Body, used: &p.peeked}
	r.Body = peeked
	hasRoom := true
	grow := func(size int) bool {
		hasRoom = peeked.grow(int64(size), bodyBudgetSize+p.largeBudget())
		return hasRoom
	}
	if !grow(costOf(r)) {
		return nil, noRoomForBody
	}
	peeked.head, peeked.err = readGrowing(peeked.rest, int(r.ContentLength), p.maxBody(), grow)
	switch {
	case !hasRoom:
		return nil, noRoomForBody
	case len(peeked.head) > p.maxBody():
		return nil, p.bodyTooLarge()
	case peeked.err != nil:
		return nil, bodyBroken
	}
	peeked.err = io.EOF
	return peeked.head, nil
}

// A peekedBody is the body of a request of which a dry run has read the beginning, or all.
type peekedBody struct {
	rest io.ReadCloser
	// used counts the bytes that all such bodies hold.
	used *atomic.Int64

	// mu guards the fields below once the request is forwarded.
	mu   sync.Mutex
	head []byte
	// err follows head. If it is nil, rest does.
	err  error
	cost int64
}

// grow raises the body's cost to size, unless all bodies would then exceed room.
func (b *peekedBody) grow(size, room int64) bool {
	more := size - b.cost
	if b.used.Add(more) > room {
		b.used.Add(-more)
		return false
	}
	b.cost = size
	return true
}

func (b *peekedBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	n := copy(p, b.head)
	b.head = b.head[n:]
	if len(b.head) == 0 {
		b.releaseLocked()
	}
	isRead, err := len(b.head) == 0, b.err
	b.mu.Unlock()
	switch {
	case isRead && err != nil:
		return n, err
	case isRead && n == 0:
		return b.rest.Read(p)
	}
	return n, nil
}

// Close drops what was read. It can be called more than once. The server closes the rest.
func (b *peekedBody) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.releaseLocked()
	b.err = http.ErrBodyReadAfterClose
	return nil
}

func (b *peekedBody) releaseLocked() {
	b.used.Add(-b.cost)
	b.head, b.cost = nil, 0
}
