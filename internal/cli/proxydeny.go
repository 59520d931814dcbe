package cli

import (
	"cmp"
	"fmt"
	"mime"
	"net/http"
	"path/filepath"
	"strconv"
	"sync/atomic"

	"github.com/weir-io/weir/internal/file/filepoll"
	"github.com/weir-io/weir/internal/file/smallfile"
)

// A denyPage answers denials with the file of --deny-body.
type denyPage struct {
	path    string
	content atomic.Pointer[pageContent]
}

type pageContent struct {
	kind string
	body []byte
}

func (p *denyPage) read() error {
	body, err := smallfile.Read(p.path)
	if err != nil {
		return fmt.Errorf("--deny-body: %w", err)
	}
	p.content.Store(&pageContent{cmp.Or(mime.TypeByExtension(filepath.Ext(p.path)), http.DetectContentType(body)), body})
	return nil
}

// reload reads the file again, if there is one and it is not a pipe.
func (p *denyPage) reload() error {
	if p.path == "" || filepoll.Irregular(p.path) {
		return nil
	}
	return p.read()
}

func (p *denyPage) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	content := p.content.Load()
	w.Header().Set("Content-Type", content.kind)
	w.Header().Set("Content-Length", strconv.Itoa(len(content.body)))
	w.WriteHeader(http.StatusTooManyRequests)
	_, _ = w.Write(content.body) // an error means that the client has disconnected
}
