package proxy

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/file/jsonlog"
	"github.com/weir-io/weir/internal/proxy/modelapi"
)

// accessLogMemory bounds the bytes of the lines that wait to be written: about 15,000 lines wait while as many
// are written.
const accessLogMemory = 8 << 20

var spareLines = sync.Pool{New: func() any { return new(jsonlog.Line) }}

func (p *Proxy) openAccessLog() (err error) {
	p.accessLog, err = jsonlog.Open(jsonlog.Config{
		Name: "the access log", Path: p.cfg.AccessLog, Memory: accessLogMemory,
		Dropped: p.metrics.droppedFromLog, DroppedLine: droppedLine, Logger: p.log,
	})
	return err
}

// Close writes the lines of the access log that wait, for at most a second, and closes it. It also stops reading
// the keys of tokens. Call it when no request is served any more.
func (p *Proxy) Close() {
	p.tokens.close()
	if p.accessLog != nil {
		p.accessLog.Close()
	}
}

// logVisit queues the line of a request. Credentials travel in queries, in parameters of the path such as
// ";jsessionid=", and in fields, so the line has none of these. Attributes are bounded in length.
func (p *Proxy) logVisit(v *visit, took time.Duration) {
	path, _, _ := strings.Cut(v.attribute(httpattr.NamePath), ";")
	w := spareLines.Get().(*jsonlog.Line)
	defer spareLines.Put(w)
	w.Begin(v.began.UnixNano())
	w.Text("kind", "request")
	w.Text("client_ip", v.clientIP())
	w.Text("method", v.attribute(httpattr.NameMethod))
	w.Text("host", v.attribute(httpattr.NameHost))
	w.Text("path", path)
	w.Number("status", int64(v.status))
	w.Number("bytes", v.bytes)
	w.Fraction("seconds", float64(took.Microseconds())/1e6)
	w.Text("outcome", outcomeNames[v.outcome])
	w.Text("policy", v.verdict.Policy)
	w.Text("limit_name", v.verdict.LimitName)
	w.Text("by", v.verdict.By)
	w.Text("degraded", v.verdict.DegradedReason)
	if v.excused.cause != "" {
		w.Text("would_refuse", v.excused.cause)
	}
	if p.cfg.LogUsage {
		w.Text("client", v.loggedClient())
		w.Text("model", v.attribute("model"))
		w.Number(modelapi.CostInput, v.used.Input)
		w.Number(modelapi.CostCached, v.used.Cached)
		w.Number(modelapi.CostOutput, v.used.Output)
		w.Truth("estimated", v.estimated)
	}
	if !v.complete {
		w.Truth("aborted", true)
	}
	p.accessLog.Put(w.End(), false)
}

// loggedClient returns the attribute client, or the beginning of its SHA-256 if it is a credential. A proxy does not have
// the key of the cluster's hashes.
func (v *visit) loggedClient() string {
	const name, shownBytes = "client", 8
	client := v.attribute(name)
	if !credential.Named(v.attribute(credential.Attribute), name) {
		return client
	}
	sum := sha256.Sum256([]byte(client))
	return fmt.Sprintf("sha256:%x", sum[:shownBytes])
}

func droppedLine(n int64) []byte {
	var w jsonlog.Line
	w.Begin(time.Now().UnixNano())
	w.Text("kind", "dropped")
	w.Number("dropped", n)
	return w.End()
}
