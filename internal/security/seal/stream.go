package seal

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"slices"
)

// A sealed stream is a sequence of envelopes. The purpose of each ends with the head of the one before it, so none
// can be dropped, moved or taken from another stream. The stream may end after any of them.

// Counts is the purpose of the local copy of counts, which one package writes and another one rewrites.
const Counts = "counts"

// Stats is the purpose of the statistics of checks, and the name of their file in a data directory.
const Stats = "stats"

// frameBytes is how much plain data an envelope of a stream has at most.
const frameBytes = 256 << 10

// Writer returns a writer that seals each write, and passes it on to w at once. It is not safe for concurrent use.
func (k *Keys) Writer(purpose string, w io.Writer) io.Writer {
	if k == nil {
		return w
	}
	return &writer{keys: k, to: w, purpose: purpose}
}

type writer struct {
	keys    *Keys
	to      io.Writer
	purpose string
	frame   []byte // the last envelope
}

func (w *writer) Write(b []byte) (n int, err error) {
	for part := range slices.Chunk(b, frameBytes) {
		purpose := append([]byte(w.purpose), w.frame[:min(len(w.frame), HeadBytes)]...)
		w.frame = w.keys.appendSealed(w.frame[:0], purpose, part)
		if _, err := w.to.Write(w.frame); err != nil {
			return n, err
		}
		n += len(part)
	}
	return n, nil
}

// Reader returns a reader of what [Keys.Writer] was given, or of a plain stream as it is. Its errors are those of
// [Keys.Open] and of r, and [io.ErrUnexpectedEOF] if the last envelope is cut short.
func (k *Keys) Reader(purpose string, r io.Reader) io.Reader {
	from := bufio.NewReader(r)
	if first, err := from.Peek(len(magic)); err != nil && err != io.EOF {
		return &reader{err: err}
	} else if string(first) != magic {
		return from
	}
	return &reader{keys: k, from: from, purpose: purpose}
}

type reader struct {
	keys    *Keys
	from    io.Reader
	purpose string
	frame   []byte // the last envelope
	plain   []byte // what is left of it
	err     error
}

func (r *reader) Read(b []byte) (int, error) {
	for len(r.plain) == 0 {
		if r.err != nil {
			return 0, r.err
		}
		r.plain, r.err = r.next()
	}
	n := copy(b, r.plain)
	r.plain = r.plain[n:]
	return n, nil
}

// next reads and opens one envelope.
func (r *reader) next() ([]byte, error) {
	purpose := r.purpose + string(r.frame[:min(len(r.frame), HeadBytes)])
	r.frame = slices.Grow(r.frame[:0], HeadBytes)[:HeadBytes]
	if _, err := io.ReadFull(r.from, r.frame); err != nil {
		return nil, err
	}
	id, err := KeyOf(r.frame)
	if err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint64(r.frame[sizeAt:])
	if id == "" || size > frameBytes {
		return nil, ErrDamaged
	}
	rest := int(size) + tagBytes
	r.frame = slices.Grow(r.frame, rest)[:HeadBytes+rest]
	if _, err := io.ReadFull(r.from, r.frame[HeadBytes:]); err == io.EOF {
		return nil, io.ErrUnexpectedEOF
	} else if err != nil {
		return nil, err
	}
	return r.keys.Open(purpose, r.frame)
}

// Rewrite copies a stream, plain or sealed with any of the keys, and seals it with the first. If the stream is cut
// short or damaged, the copy is so from the same place on.
func (k *Keys) Rewrite(purpose string, to io.Writer, from io.Reader) error {
	switch _, err := io.Copy(k.Writer(purpose, to), k.Reader(purpose, from)); {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return nil
	case errors.Is(err, ErrDamaged):
		_, err := to.Write(make([]byte, HeadBytes)) // no envelope begins so
		return err
	default:
		return err
	}
}
