package state

import (
	"bytes"
	"compress/flate"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/weir-io/weir/internal/policy/document"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A Text is the text of a document as the log carries it, compressed. The zero Text is that of
// a domain that was emptied.
type Text struct {
	packed string
	sum    uint32 // of packed
}

func textOf(packed string) Text {
	return Text{packed, crc32.Checksum([]byte(packed), castagnoli)}
}

// Pack compresses a text.
func Pack(text string) Text {
	if text == "" {
		return Text{}
	}
	var b bytes.Buffer
	w, err := flate.NewWriter(&b, flate.BestSpeed)
	if err == nil {
		_, err = io.WriteString(w, text)
	}
	if err = errors.Join(err, w.Close()); err != nil {
		panic(fmt.Sprintf("state: compress a text in memory: %v", err)) // a buffer takes all
	}
	return textOf(b.String())
}

// TextOf returns the text of a stored document.
func TextOf(d *weirv1.StoredDocument) Text { return textOf(string(d.GetPacked())) }

// Bytes returns the text as it is in the log.
func (t Text) Bytes() []byte { return []byte(t.packed) }

// Unpack returns the text. It is an error if the log carried something else, or a text that is
// larger than a document may be.
func (t Text) Unpack() (string, error) {
	if t.packed == "" {
		return "", nil
	}
	text, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader([]byte(t.packed))), document.MaxDocument+1))
	switch {
	case err != nil:
		return "", fmt.Errorf("unpack a document of the log: %w", err)
	case len(text) > document.MaxDocument:
		return "", fmt.Errorf("unpack a document of the log: it has more than %d bytes", document.MaxDocument)
	}
	return string(text), nil
}

// Empty reports whether there is no text: the domain was emptied.
func (t Text) Empty() bool { return t.packed == "" }

// Size returns how many bytes the text takes in the log.
func (t Text) Size() int { return len(t.packed) }
