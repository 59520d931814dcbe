// Package boltfile checks whether the file of a bbolt database is whole.
//
// bbolt takes its files on trust: of one with a flipped bit it reads something else, falls
// back to an older transaction, or panics in a goroutine of its own, where no caller can
// recover. [Check] reads a closed file page by page, verifies its structure, and says what is
// wrong. Keys and values are the caller's: they need checksums of their own.
//
// Check may be called from any goroutine, starts none, and does not write.
package boltfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"io"
)

// The layout of a file, as bbolt writes it on this machine: numbers are in its byte order.
const (
	magic         = 0xED0CDAED
	version       = 2
	headerSize    = 16 // of a page: id 8, flags 2, count 2, overflow 4
	branchElement = 16 // pos 4, key size 4, page 8
	leafElement   = 16 // flags 4, pos 4, key size 4, value size 4
	bucketHeader  = 16 // of a bucket's value: root 8, sequence 8; root 0 = a page follows
	metaSize      = 56 // of a meta page's content that its checksum covers
	branchFlag    = 0x01
	leafFlag      = 0x02
	bucketFlag    = 0x01 // of a leaf element: its value is a bucket
	maxDepth      = 64   // of pages below each other
)

var order = binary.NativeEndian

// A damagedError is returned by Check if the file is not what bbolt wrote.
type damagedError struct {
	Page uint64
	What string
}

func (e *damagedError) Error() string { return fmt.Sprintf("page %d is damaged: %s", e.Page, e.What) }

// A checker walks the pages of one file.
type checker struct {
	file     io.ReaderAt
	pageSize int64
	pages    uint64              // pages from here on are not in use
	seen     map[uint64]struct{} // pages that something refers to
}

// Check returns an error that names the page if the file of size bytes is damaged, or an error of reading
// it. An empty file is whole.
func Check(file io.ReaderAt, size int64) error {
	if size == 0 {
		return nil
	}
	c := &checker{file: file, seen: make(map[uint64]struct{})}
	root, err := c.metas(size)
	if err != nil {
		return err
	}
	return c.page(root, nil, nil, 0)
}

// metas checks the two pages that a file begins with and returns the root of the newest
// transaction.
func (c *checker) metas(size int64) (root uint64, err error) {
	var newest uint64
	for i := range uint64(2) {
		meta := make([]byte, metaSize+8)
		if _, err := c.file.ReadAt(meta, int64(i)*c.pageSize+headerSize); err != nil {
			return 0, &damagedError{i, "the file is cut short"}
		}
		h := fnv.New64a()
		_, _ = h.Write(meta[:metaSize]) // a hash returns no error
		if h.Sum64() != order.Uint64(meta[metaSize:]) || order.Uint32(meta) != magic || order.Uint32(meta[4:]) != version {
			return 0, &damagedError{i, "its checksum is wrong"}
		}
		c.pageSize = int64(order.Uint32(meta[8:]))
		if tx := order.Uint64(meta[48:]); i == 0 || tx > newest {
			newest, root, c.pages = tx, order.Uint64(meta[16:]), order.Uint64(meta[40:])
		}
	}
	if c.pages > uint64(size/c.pageSize) {
		return 0, &damagedError{0, fmt.Sprintf("the file is cut short: %d pages of %d", size/c.pageSize, c.pages)}
	}
	return root, nil
}

// page checks a page and all below it. Their keys are at least low and less than high; nil =
// no bound.
func (c *checker) page(id uint64, low, high []byte, depth int) error {
	head := make([]byte, headerSize)
	if id < 2 || id >= c.pages || depth > maxDepth {
		return &damagedError{id, "it is out of place"}
	}
	if _, err := c.file.ReadAt(head, int64(id)*c.pageSize); err != nil {
		return fmt.Errorf("read page %d: %w", id, err)
	}
	more := uint64(order.Uint32(head[12:]))
	if order.Uint64(head) != id || id+more >= c.pages {
		return &damagedError{id, "its header is wrong"}
	}
	for p := id; p <= id+more; p++ {
		if _, twice := c.seen[p]; twice {
			return &damagedError{p, "it is used twice"}
		}
		c.seen[p] = struct{}{}
	}
	content := make([]byte, int64(more+1)*c.pageSize)
	if _, err := c.file.ReadAt(content, int64(id)*c.pageSize); err != nil {
		return fmt.Errorf("read page %d: %w", id, err)
	}
	return c.content(id, content, low, high, depth)
}

// content checks the elements of a page, or of the one inside a small bucket.
func (c *checker) content(id uint64, page, low, high []byte, depth int) error {
	flags, count := order.Uint16(page[8:]), int(order.Uint16(page[10:]))
	if flags != branchFlag && flags != leafFlag || headerSize+count*leafElement > len(page) || flags == branchFlag && count == 0 {
		return &damagedError{id, "its header is wrong"}
	}
	elements := make([]element, count)
	for i := range elements {
		e, ok := elementAt(page, i, flags == leafFlag)
		switch {
		case !ok:
			return &damagedError{id, fmt.Sprintf("element %d reaches beyond it", i)}
		case i == 0 && low != nil && bytes.Compare(e.key, low) < 0,
			i > 0 && bytes.Compare(e.key, elements[i-1].key) <= 0,
			high != nil && bytes.Compare(e.key, high) >= 0:
			return &damagedError{id, fmt.Sprintf("element %d is out of order", i)}
		}
		elements[i] = e
	}
	for i, e := range elements {
		var err error
		switch {
		case flags == branchFlag:
			next := high
			if i+1 < count {
				next = elements[i+1].key
			}
			err = c.page(e.page, e.key, next, depth+1)
		case e.bucket:
			err = c.bucket(id, e.value, depth+1)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// bucket checks the bucket that is the value of an element of page id.
func (c *checker) bucket(id uint64, value []byte, depth int) error {
	switch {
	case len(value) < bucketHeader:
		return &damagedError{id, "a bucket is cut short"}
	case order.Uint64(value) != 0:
		return c.page(order.Uint64(value), nil, nil, depth)
	case len(value) < bucketHeader+headerSize, order.Uint16(value[bucketHeader+8:]) != leafFlag:
		return &damagedError{id, "a bucket is cut short"}
	}
	return c.content(id, value[bucketHeader:], nil, nil, depth)
}

// An element is one entry of a page.
type element struct {
	key, value []byte
	page       uint64 // of a branch
	bucket     bool   // value is a bucket
}

// elementAt returns element i of a page, false if it reaches beyond the page.
func elementAt(page []byte, i int, leaf bool) (element, bool) {
	at := headerSize + i*leafElement
	raw := page[at:]
	var e element
	var pos, key, value uint64
	if leaf {
		e.bucket = order.Uint32(raw) == bucketFlag
		pos, key, value = uint64(order.Uint32(raw[4:])), uint64(order.Uint32(raw[8:])), uint64(order.Uint32(raw[12:]))
		if order.Uint32(raw) > bucketFlag {
			return e, false
		}
	} else {
		pos, key, e.page = uint64(order.Uint32(raw)), uint64(order.Uint32(raw[4:])), order.Uint64(raw[8:])
	}
	begin := uint64(at) + pos
	if begin+key+value > uint64(len(page)) || key == 0 {
		return e, false
	}
	e.key, e.value = page[begin:begin+key], page[begin+key:begin+key+value]
	return e, true
}
