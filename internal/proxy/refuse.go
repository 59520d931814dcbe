package proxy

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
)

const (
	// serverDiscards is how many unread bytes of a body net/http reads by itself.
	serverDiscards = 256 << 10
	// The rest of a refused body is read for lingerTime at most, and until it pauses for lingerPause.
	lingerTime  = 30 * time.Second
	lingerPause = 5 * time.Second
)

// An ownAnswer is a response that the proxy gives in place of the service. It is collected first, so that one place can put
// every refusal into the caller's protocol.
type ownAnswer struct {
	// status is 0 if there is no such response.
	status int
	body   []byte
}

// reason returns the sentence of a problem document, or else the whole body.
func (a ownAnswer) reason() string {
	var problem struct{ Detail string }
	_ = json.Unmarshal(a.body, &problem) // the response of a policy may be any text
	return cmp.Or(problem.Detail, strings.TrimSpace(string(a.body)))
}

// grpcCodes has the code for a status. All others, also those that a policy chooses, mean that a limit is reached.
var grpcCodes = map[int]codes.Code{
	http.StatusBadRequest: codes.InvalidArgument, http.StatusUnsupportedMediaType: codes.InvalidArgument,
	http.StatusUnauthorized: codes.Unauthenticated, http.StatusForbidden: codes.PermissionDenied,
	http.StatusBadGateway: codes.Unavailable, http.StatusServiceUnavailable: codes.Unavailable, http.StatusGatewayTimeout: codes.Unavailable,
}

// sendOwn sends the proxy's own response, if there is one.
func (p *Proxy) sendOwn(x *exchange) {
	a, header := x.own, x.Header()
	switch {
	case a.status == 0:
		return
	case p.isGRPC(x.request):
		header.Set("Content-Type", x.request.Header.Get("Content-Type"))
		header.Set("Grpc-Status", strconv.Itoa(int(cmp.Or(grpcCodes[a.status], codes.ResourceExhausted))))
		header.Set("Grpc-Message", url.PathEscape(a.reason()))
		x.sendHead(http.StatusOK)
		return
	case x.api.isMessage:
		header.Set("Content-Type", "application/json")
		a = p.refuseMessage(x.api.message, a)
	case !x.policyBody && isNavigation(x.request):
		a = a.asPage(header)
	}
	header.Set("Content-Length", strconv.Itoa(len(a.body))) // the client then has the whole response during linger
	x.sendHead(a.status)
	_, _ = x.ResponseWriter.Write(a.body) // an error means that the client has disconnected
}

// discardChunks reads the rest of a small chunked body that is refused, so that its connection stays open. The server would
// do that too, but would close a larger body before linger has read it.
func (x *exchange) discardChunks() {
	r := x.request
	if r.ProtoMajor != 1 || r.ContentLength >= 0 || x.upload != nil || r.Header.Get("Expect") != "" {
		return
	}
	if _, err := io.CopyN(io.Discard, x.body, serverDiscards); !errors.Is(err, io.EOF) {
		x.Header().Set("Connection", "close")
	}
}

// linger discards the rest of a large body that was refused. Many clients read no response before they have sent their
// request, and would see only a broken connection. body is the one that the server has made.
func linger(w http.ResponseWriter, r *http.Request, body io.Reader) {
	if r.ProtoMajor != 1 || (r.ContentLength >= 0 && r.ContentLength < serverDiscards) {
		return
	}
	control := http.NewResponseController(w)
	if err := control.Flush(); err != nil {
		return
	}
	began := time.Now()
	err := discard(body, control.SetReadDeadline)
	// A chunked body repeats the error of a read that was interrupted earlier, so only its connection can be read.
	if !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(began) >= lingerPause {
		return
	}
	conn, _, err := control.Hijack()
	if err != nil {
		return
	}
	if serving, ok := r.Context().Value(servingKey{}).(context.Context); ok { // the server closes no hijacked connection
		defer context.AfterFunc(serving, func() { _ = conn.Close() })()
	}
	_ = errors.Join(discard(conn, conn.SetReadDeadline), conn.Close()) // the response is sent
}

// discard reads within the bounds of lingerTime and lingerPause, and returns the error that has ended that, if any.
func discard(from io.Reader, setDeadline func(time.Time) error) (err error) {
	buffer := buffers{}.Get()
	defer buffers{}.Put(buffer)
	for end := time.Now().Add(lingerTime); err == nil && time.Now().Before(end); {
		err = setDeadline(time.Now().Add(lingerPause))
		if err == nil {
			_, err = from.Read(buffer)
		}
	}
	return err
}
