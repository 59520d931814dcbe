package proxy

import (
	"errors"
	"io"
	"net/http"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// An upload is the body of a request on its way to the service.
type upload struct {
	io.ReadCloser
	ended   atomic.Bool
	reading sync.Mutex // held during a Read
}

func (u *upload) Read(p []byte) (int, error) {
	u.reading.Lock()
	defer u.reading.Unlock()
	n, err := u.ReadCloser.Read(p)
	if errors.Is(err, io.EOF) {
		u.ended.Store(true)
	}
	return n, err
}

// endUpload interrupts a read of the transport that still waits for the client. If the server did that, it would also lift
// the deadline for the rest of the body, and a stalled client could keep its connection forever.
func (x *exchange) endUpload() {
	if x.upload == nil || x.upload.ended.Load() {
		return
	}
	control := http.NewResponseController(x)
	for !x.upload.reading.TryLock() { // a read that has just begun sets its own deadline
		if err := control.SetReadDeadline(time.Unix(1, 0)); err != nil {
			return
		}
		runtime.Gosched()
	}
	x.upload.reading.Unlock()
	_ = control.SetReadDeadline(time.Time{}) // the stallGuard sets the next one
}

// A borrowedBody is a request's body that ReverseProxy cannot close. Closing the server's body waits for the rest of it,
// and would hold back a response that the service has given early.
type borrowedBody struct {
	reader io.Reader
	closed atomic.Bool
}

func (b *borrowedBody) Read(p []byte) (int, error) {
	if b.closed.Load() {
		return 0, http.ErrBodyReadAfterClose
	}
	return b.reader.Read(p)
}

// Close ends the reads, which the transport may go on with after the handler has returned.
func (b *borrowedBody) Close() error {
	b.closed.Store(true)
	return nil
}
