// Package geo says where addresses are, by databases in MaxMind's format (.mmdb): country,
// continent and autonomous system.
//
// A [Database] is safe for concurrent use. It starts one goroutine, which reads files again
// when they are replaced and ends with [Database.Close].
package geo

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/oschwald/maxminddb-golang/v2"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/file/filepoll"
	"github.com/weir-io/weir/internal/policy"
)

// checkEvery is how often the files are looked at. Providers replace them once a day or less.
const checkEvery = 10 * time.Second

// A Database is one or several files. Each file adds what those before
// it do not know of an address.
type Database struct {
	files []*file
	log   *slog.Logger
	stop  context.CancelFunc
	wg    sync.WaitGroup
}

var _ policy.Geography = (*Database)(nil)

// A file is one .mmdb file and what was last read of it.
type file struct {
	path  string
	state fs.FileInfo // of the contents; of the watching goroutine after Open
	now   atomic.Pointer[contents]
}

// contents are what a file held. Lookups that are under way keep it alive.
type contents struct {
	reader *maxminddb.Reader
	// seen remembers records by their place in the file: most addresses share few of them, and
	// reading one allocates.
	seen [4096]atomic.Pointer[record]
}

type record struct {
	offset uintptr
	place  policy.Place
}

// Open reads the files. log gets a message when one was replaced, or cannot be read then; the
// contents before stay in use.
func Open(paths []string, log *slog.Logger) (*Database, error) {
	d := &Database{log: log}
	for _, path := range paths {
		f := &file{path: path}
		if err := f.read(); err != nil {
			return nil, err
		}
		d.files = append(d.files, f)
	}
	ctx, stop := context.WithCancel(context.Background())
	d.stop = stop
	d.wg.Go(func() { await.Loop(ctx, time.After, checkEvery, d.refresh) })
	return d, nil
}

// Close ends the goroutine. Lookups go on to work.
func (d *Database) Close() error {
	d.stop()
	d.wg.Wait()
	return nil
}

// refresh reads the files again that were replaced.
func (d *Database) refresh() {
	for _, f := range d.files {
		info, err := os.Stat(f.path)
		if !f.state.Mode().IsRegular() || err == nil && filepoll.Same(info, f.state) { // a pipe is read only once
			condition.End(d.log, f.path)
			continue
		}
		if filepoll.Irregular(f.path) {
			err = errors.New("it is not a regular file")
		} else if err == nil {
			err = f.read()
		}
		if err != nil {
			d.log.Warn("a geographic database cannot be read again: the one read before stays in use", "file", f.path, "error", err,
				condition.Until(f.path))
			continue
		}
		condition.End(d.log, f.path)
		d.log.Info("read a geographic database again", "file", f.path)
	}
}

// read takes the whole file into memory, so that nothing breaks if it is written over.
func (f *file) read() error {
	text, info, err := readFile(f.path)
	if err != nil {
		return fmt.Errorf("geo_db: %w", err)
	}
	reader, err := maxminddb.OpenBytes(text)
	if err == nil {
		_, err = (&contents{reader: reader}).find(netip.IPv6Loopback())
	}
	if err != nil {
		return fmt.Errorf("geo_db: %s is not a database in MaxMind's format: %w", f.path, err)
	}
	if err := hasPlace(reader); err != nil {
		return fmt.Errorf("geo_db: %s: %w", f.path, err)
	}
	f.state = info
	f.now.Store(&contents{reader: reader})
	return nil
}

// Find implements [policy.Geography].
func (d *Database) Find(ip netip.Addr, p *policy.Place) {
	for _, f := range d.files {
		r, err := f.now.Load().find(ip)
		if err != nil || r == nil {
			continue // a record that is broken is as none
		}
		if p.Country == "" {
			p.Country = r.place.Country
		}
		if p.Continent == "" {
			p.Continent = r.place.Continent
		}
		if p.ASN == "" {
			p.ASN = r.place.ASN
		}
	}
}

// errVersion6 is of IPv6 addresses in a database of IPv4.
var errVersion6 = errors.New("the database is of IPv4")

func (c *contents) find(ip netip.Addr) (*record, error) {
	if ip.Is6() && c.reader.Metadata.IPVersion == 4 {
		if ip == netip.IPv6Loopback() { // that read asks for
			return nil, nil
		}
		return nil, errVersion6
	}
	found := c.reader.Lookup(ip)
	if !found.Found() {
		return nil, found.Err()
	}
	at := &c.seen[found.Offset()%uintptr(len(c.seen))]
	if r := at.Load(); r != nil && r.offset == found.Offset() {
		return r, nil
	}
	r := &record{found.Offset(), placeOf(found)}
	at.Store(r)
	return r, nil
}
