// Package logfiles opens the access logs that a command line names, by name or pattern,
// gzipped or not, merges them by time, and says what could be read of them.
package logfiles

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/simulate/accesslog"
)

// Flags say which logs to read, and how.
type Flags struct {
	Logs           []string          `arg:"" optional:"" name:"log" placeholder:"LOG" help:"Access logs, gzipped or not, or file name patterns; - for standard input. They are merged by time."`
	ClientFrom     string            `enum:"auto,peer,forwarded" default:"auto" placeholder:"SOURCE" help:"Which address of a line is the client: peer = the one that connected; forwarded = the last one of the list that proxies wrote (X-Forwarded-For); auto = forwarded if the peer is a trusted proxy (default ${default})."`
	TrustedProxies httpattr.Proxies  `default:"loopback,private" placeholder:"CIDR,…" help:"Proxies whose X-Forwarded-For list is trusted (default ${default})."`
	Field          map[string]string `placeholder:"NAME=FIELD" help:"Read an attribute from a field of JSON lines, such as client_ip=request.remote_ip. A name that is not a standard attribute adds a new one. Repeatable."`
	Generate       int               `placeholder:"N" help:"Generate N synthetic lines instead, with a Zipf-like distribution."`
	Seed           uint64            `default:"1" placeholder:"S" help:"Seed of --generate: the same one makes the same lines (default ${default})."`
}

var clientSources = map[string]accesslog.ClientSource{
	"auto": accesslog.ClientAuto, "peer": accesslog.ClientPeer, "forwarded": accesslog.ClientForwarded,
}

// An Input is the logs of one run, in the order of their timestamps.
type Input struct {
	accesslog.Source
	merger *accesslog.Merger
	files  []*logFile // none where lines are generated
}

// Open opens the logs. Records that stand more than window lines from their place are
// left out.
func (f *Flags) Open(stdin io.Reader, window int) (*Input, error) {
	switch {
	case f.Generate < 0:
		return nil, console.Usage("--generate: %d lines cannot be made", f.Generate)
	case f.Generate > 0 && len(f.Logs) > 0:
		return nil, console.Usage("give a log or --generate, not both")
	case f.Generate == 0 && len(f.Logs) == 0:
		return nil, console.Usage("give an access log, - for standard input, or --generate N")
	}
	log := &Input{}
	var sources []accesslog.Source
	if f.Generate > 0 {
		sources = append(sources, accesslog.NewGenerator(f.Generate, f.Seed))
	}
	names, err := f.names()
	if err != nil {
		return nil, err
	}
	format := accesslog.Format{Client: clientSources[f.ClientFrom], Proxies: f.TrustedProxies, Fields: f.Field}
	if format.Proxies == nil {
		format.Proxies = httpattr.Proxies{} // an empty list trusts no proxy
	}
	for _, name := range names {
		file, err := openLog(name, stdin, format)
		if err != nil {
			return nil, errors.Join(err, log.Close())
		}
		log.files = append(log.files, file)
		sources = append(sources, file)
	}
	log.merger = accesslog.NewMerger(window, sources...)
	log.Source = accesslog.NewSpreader(log.merger)
	return log, nil
}

// names returns the files that were given by name or pattern, each once.
func (f *Flags) names() (names []string, err error) {
	for _, name := range f.Logs {
		found := []string{name}
		if _, err := os.Stat(name); err != nil && strings.ContainsAny(name, "*?[") {
			if found, err = filepath.Glob(name); err != nil {
				return nil, console.Usage("%q is not a pattern of file names: %v", name, err)
			}
			if len(found) == 0 {
				return nil, fmt.Errorf("no file is named like %q", name)
			}
		}
		for _, name := range found {
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names, nil
}

// A logFile is one open log.
type logFile struct {
	name   string // for messages
	file   *os.File
	size   int64        // in bytes, 0 if not known
	read   atomic.Int64 // bytes of it, compressed or not
	reader *accesslog.Reader
}

func openLog(name string, stdin io.Reader, format accesslog.Format) (*logFile, error) {
	l := &logFile{name: name}
	text := stdin
	if name == "-" {
		l.name = "standard input"
	} else {
		file, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		l.file, text = file, file
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			l.size = info.Size()
		}
	}
	text, err := unzip(&countingReader{text, &l.read})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", l.name, err), l.close())
	}
	l.reader = accesslog.NewReader(text, format)
	return l, nil
}

func (l *logFile) close() error {
	if l.file == nil {
		return nil
	}
	return l.file.Close()
}

// Next returns the next record; its errors name the file.
func (l *logFile) Next() (accesslog.Record, error) {
	rec, err := l.reader.Next()
	switch {
	case err == nil, errors.Is(err, io.EOF):
		return rec, err
	case errors.Is(err, io.ErrUnexpectedEOF):
		return rec, fmt.Errorf("%s ends in the middle: was it copied whole? %w", l.name, err)
	}
	return rec, fmt.Errorf("%s: %w", l.name, err)
}

// A countingReader counts the bytes that were read.
type countingReader struct {
	io.Reader
	n *atomic.Int64
}

func (r *countingReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.n.Add(int64(n))
	return n, err
}

// unzip reads through gzip where the text begins like it.
func unzip(r io.Reader) (io.Reader, error) {
	buffered := bufio.NewReader(r)
	// A file that is too short to peek at is not gzipped; reading its lines returns the error.
	if magic, _ := buffered.Peek(2); bytes.Equal(magic, []byte{0x1f, 0x8b}) {
		return gzip.NewReader(buffered)
	}
	return buffered, nil
}

// Reads reports whether a file is one of the logs.
func (l *Input) Reads(info os.FileInfo) bool {
	return slices.ContainsFunc(l.files, func(f *logFile) bool {
		if f.file == nil {
			return false
		}
		read, err := f.file.Stat()
		return err == nil && os.SameFile(info, read)
	})
}

// Close closes the files.
func (l *Input) Close() error {
	var errs []error
	for _, f := range l.files {
		errs = append(errs, f.close())
	}
	return errors.Join(errs...)
}

// Share returns how much of the logs was read, from 0 to 1, or 0 if their size is unknown.
func (l *Input) Share() float64 {
	var read, size int64
	for _, f := range l.files {
		if f.size == 0 {
			return 0
		}
		read, size = read+f.read.Load(), size+f.size
	}
	if size == 0 {
		return 0
	}
	return min(float64(read)/float64(size), 1)
}

// Each calls f with every record until it fails.
func (l *Input) Each(f func(rec *accesslog.Record) error) error {
	for {
		rec, err := l.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := f(&rec); err != nil {
			return err
		}
	}
}
