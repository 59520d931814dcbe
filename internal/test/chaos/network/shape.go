package network

import (
	"bytes"
	"context"
	"io"
	"time"
)

// underWay bounds the reads of one direction of a connection that are delayed at once.
const underWay = 1024

// A Shape is how long and how narrow every link is. The zero Shape is that of the machine.
type Shape struct {
	RoundTrip time.Duration // half of it in each direction, and one more to connect
	Rate      int           // bytes a second that the connections of a link carry together; 0 = no bound
}

// Shape gives its shape to datagrams and to the connections that are made from now on. Mend leaves it.
func (n *Network) Shape(s Shape) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.shape = s
}

func (n *Network) shaped() Shape {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.shape
}

// sleep waits for a time, and reports false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return true
	}
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// occupy returns when the link has carried some bytes, behind those that it was given before.
func (l *link) occupy(size, rate int) time.Time {
	now := time.Now()
	if rate == 0 {
		return now
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	const slack = 5 * time.Millisecond // a sender that wakes so late loses no time of the link
	if l.free.Before(now.Add(-slack)) {
		l.free = now
	}
	l.free = l.free.Add(time.Duration(size) * time.Second / time.Duration(rate))
	return l.free
}

// A packet is the outcome of one read, on its way.
type packet struct {
	due  time.Time
	data []byte
	err  error
}

// A far is one direction of a connection as it arrives over a link with a shape.
type far struct {
	ctx     context.Context
	packets chan packet
}

// carry returns src as it arrives over a link. It reads src until that ends or ctx does.
func (n *Network) carry(ctx context.Context, s Shape, l *link, src io.Reader) io.Reader {
	if s == (Shape{}) {
		return src
	}
	f := far{ctx, make(chan packet, underWay)}
	n.wg.Go(func() {
		buf := make([]byte, bufferBytes)
		for {
			size, err := src.Read(buf)
			sent := l.occupy(size, s.Rate)
			select {
			case f.packets <- packet{sent.Add(s.RoundTrip / 2), bytes.Clone(buf[:size]), err}:
			case <-ctx.Done():
				return
			}
			if err != nil || !sleep(ctx, time.Until(sent)) {
				return
			}
		}
	})
	return f
}

// Read returns the next packet when it is due. b holds bufferBytes.
func (f far) Read(b []byte) (int, error) {
	select {
	case p := <-f.packets:
		if sleep(f.ctx, time.Until(p.due)) {
			return copy(b, p.data), p.err
		}
	case <-f.ctx.Done():
	}
	return 0, f.ctx.Err()
}
