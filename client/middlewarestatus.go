package client

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/binary"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// rpcCodes has the codes of gRPC in the order of their numbers, with their names and HTTP statuses in Connect.
// A caller can cause the two with status 0 at will, so they count as if it had disconnected.
var rpcCodes = [...]struct {
	name   string
	status int
}{
	{"ok", 200}, {"canceled", 0}, {"unknown", 500}, {"invalid_argument", 400}, {"deadline_exceeded", 0},
	{"not_found", 404}, {"already_exists", 409}, {"permission_denied", 403}, {"resource_exhausted", 429},
	{"failed_precondition", 400}, {"aborted", 409}, {"out_of_range", 400}, {"unimplemented", 501},
	{"internal", 500}, {"unavailable", 503}, {"data_loss", 500}, {"unauthenticated", 401},
}

// finalFields returns the headers and trailers of a response whose handler has ended.
func (w *keeper) finalFields() http.Header {
	if w.frames == nil {
		return w.Header()
	}
	fields := w.Header().Clone()
	w.frames.addTrailers(fields)
	return fields
}

// finalStatus returns the status by which a response with these final fields counts.
func (w *keeper) finalStatus(fields http.Header) (status int, known bool) {
	status = cmp.Or(w.status, frameworkStatus(w.ResponseWriter))
	if status != 0 && status != http.StatusOK {
		return status, true
	}
	code := lastValue(fields, "Grpc-Status")
	if code == "" && frameReaderFor(fields) == nil {
		return status, status != 0
	}
	for number, c := range rpcCodes {
		if code == c.name || code == strconv.Itoa(number) {
			return c.status, true
		}
	}
	return 0, false
}

// hasRPCStatus reports whether a response with this head has a code of gRPC or Connect, now or at its end.
func hasRPCStatus(header http.Header) bool {
	announces := func(names string) bool { return strings.Contains(strings.ToLower(names), "grpc-status") }
	return strings.HasPrefix(header.Get("Content-Type"), "application/grpc") || frameReaderFor(header) != nil ||
		lastValue(header, "Grpc-Status") != "" || slices.ContainsFunc(header["Trailer"], announces)
}

// frameworkStatus returns the status that a handler has given to a writer such as gin's, or 0.
func frameworkStatus(w http.ResponseWriter) int {
	own, ok := w.(interface {
		Status() int
		Written() bool
	})
	if !ok || (own.Status() == http.StatusOK && !own.Written()) { // 200 is also the default
		return 0
	}
	return own.Status()
}

// A frame of gRPC-Web or of a Connect stream begins with one byte of flags and four of length.
const (
	frameHeadSize   = 5
	frameCompressed = 0x01
	frameConnectEnd = 0x02
	frameTrailers   = 0x80

	// maxLastFrame is the size in bytes from which the last frame is not read.
	maxLastFrame = 64 << 10
)

// A frameReader keeps the last frame of a response, which has the code of the call.
type frameReader struct {
	// kept is the head of the next frame, or the last frame with its head.
	kept []byte
	// skip is how many bytes of the current message have not passed yet.
	skip int64
}

// frameReaderFor returns nil unless a response has its code in its body.
func frameReaderFor(header http.Header) *frameReader {
	kind := header.Get("Content-Type")
	if strings.HasPrefix(kind, "application/grpc-web") || strings.HasPrefix(kind, "application/connect+") {
		return new(frameReader)
	}
	return nil
}

func (f *frameReader) feed(p []byte) {
	for len(p) > 0 && len(f.kept) < frameHeadSize {
		if f.skip > 0 {
			n := min(f.skip, int64(len(p)))
			p, f.skip = p[n:], f.skip-n
			continue
		}
		f.kept, p = append(f.kept, p[0]), p[1:]
		if len(f.kept) == frameHeadSize && f.kept[0]&(frameConnectEnd|frameTrailers) == 0 {
			f.kept, f.skip = f.kept[:0], int64(binary.BigEndian.Uint32(f.kept[1:]))
		}
	}
	f.kept = append(f.kept, p[:min(len(p), maxLastFrame-len(f.kept))]...)
}

// addTrailers adds the trailers of the last frame, if that can be read. Connect's code becomes Grpc-Status.
func (f *frameReader) addTrailers(fields http.Header) {
	if len(f.kept) < frameHeadSize || len(f.kept) == maxLastFrame {
		return
	}
	flags, body := f.kept[0], f.kept[frameHeadSize:]
	if flags&frameCompressed != 0 {
		unzipped, err := gzip.NewReader(bytes.NewReader(body))
		if err != nil {
			return
		}
		body, err = io.ReadAll(io.LimitReader(unzipped, maxLastFrame))
		if err != nil || len(body) == maxLastFrame {
			return
		}
	}
	if flags&frameTrailers != 0 {
		for line := range strings.Lines(string(body)) {
			name, value, _ := strings.Cut(line, ":")
			fields.Add(name, strings.TrimSpace(value))
		}
		return
	}
	var end struct {
		Error    struct{ Code string }
		Metadata map[string][]string
	}
	if err := json.Unmarshal(body, &end); err != nil {
		return
	}
	for name, values := range end.Metadata {
		fields[http.CanonicalHeaderKey(name)] = values
	}
	fields.Set("Grpc-Status", cmp.Or(end.Error.Code, "ok"))
}
