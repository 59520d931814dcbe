package seal

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/security/keyring"
)

var (
	oldKey, newKey = keyring.Key{1}, keyring.Key{2}
	former         = New("old.key", oldKey)
	both           = New("both.key", newKey, oldKey)
	latest         = New("new.key", newKey)
)

const marker = "a marker that must not be stored"

func TestWhichKeysOpen(t *testing.T) {
	for _, tt := range []struct {
		sealer, opener *Keys
		want           string // in the error
	}{
		{nil, nil, ""}, {nil, both, ""}, {former, both, ""}, {both, latest, ""},
		{former, nil, "data key " + former.First() + ", and is left as it is: give the file with that key as --data-key"},
		{both, former, "--data-key file old.key, which has only " + former.First()},
	} {
		stored := tt.sealer.Seal("p", []byte(marker))
		if bytes.Contains(stored, []byte(marker)) != (tt.sealer == nil) {
			t.Errorf("keys %v store %q", tt.sealer, stored)
		}
		got, err := tt.opener.Open("p", stored)
		if tt.want == "" && string(got) != marker || tt.want != "" && (!LacksKey(err) || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("sealed with %v, opened with %v: %q, %v; want %q", tt.sealer, tt.opener, got, err, tt.want)
		}
	}
}

// The envelope was made by another implementation of HKDF and AES-GCM.
func TestStoredFormatStays(t *testing.T) {
	stored, _ := hex.DecodeString("77656972207365616c656401154218810abf0000000000000005000102030405060708090a0b0c0d" +
		"0e0f1011121314151617874852f97ad507adfe1900ad3e1bfdc315b768179a64c41516")
	if got, err := former.Open("p", stored); string(got) != "plain" {
		t.Errorf("Open = %q, %v; want plain", got, err)
	}
}

func TestDamageIsNoMissingKey(t *testing.T) {
	stored := former.Seal("p", []byte(marker))
	for i := len(magic); i < len(stored); i++ {
		changed := slices.Clone(stored)
		changed[i] ^= 1
		for _, b := range [][]byte{changed, stored[:i]} {
			if _, err := both.Open("p", b); !errors.Is(err, ErrDamaged) {
				t.Fatalf("byte %d of %d: %v, want ErrDamaged", i, len(b), err)
			}
		}
	}
	if _, err := both.Open("q", stored); !errors.Is(err, ErrDamaged) {
		t.Errorf("for another purpose: %v, want ErrDamaged", err)
	}
	if again := former.Seal("p", []byte(marker)); bytes.Equal(again[HeadBytes:], stored[HeadBytes:]) {
		t.Error("two envelopes have the same key and nonce")
	}
	stored[len(magic)]++
	binary.BigEndian.PutUint32(stored[sumAt:], crc32.Checksum(stored[:sumAt], castagnoli))
	if _, err := both.Open("p", stored); !errors.As(err, new(*format.NewerError)) {
		t.Errorf("a newer version: %v, want a NewerError", err)
	}
}

func TestKeysAreNotPrinted(t *testing.T) {
	if got, want := fmt.Sprintf("%#v", former), "["+former.First()+"]"; got != want {
		t.Errorf("keys are printed as %s, want %s", got, want)
	}
}

// envelopes returns the envelopes of a stream of writes.
func envelopes(t *testing.T, writes ...string) (all [][]byte) {
	var stream bytes.Buffer
	w := former.Writer("p", &stream)
	for _, text := range writes {
		if _, err := io.WriteString(w, text); err != nil {
			t.Fatal(err)
		}
		all = append(all, slices.Clone(stream.Next(stream.Len())))
	}
	return all
}

func TestStreams(t *testing.T) {
	long := strings.Repeat("x", 2*frameBytes+1)
	e, other := envelopes(t, "a", "b", long), envelopes(t, "a", "B")
	for _, tt := range []struct {
		name   string
		stream []byte
		want   string
		err    error
	}{
		{"plain", []byte("abc"), "abc", nil},
		{"empty", nil, "", nil},
		{"whole", slices.Concat(e...), "ab" + long, nil},
		{"cut in a head", slices.Concat(e[0], e[1][:5]), "a", io.ErrUnexpectedEOF},
		{"cut after a head", slices.Concat(e[0], e[1][:HeadBytes]), "a", io.ErrUnexpectedEOF},
		{"first dropped", slices.Concat(e[1], e[2]), "", ErrDamaged},
		{"second dropped", slices.Concat(e[0], e[2]), "a", ErrDamaged},
		{"of two streams", slices.Concat(e[0], other[1]), "a", ErrDamaged},
		{"plain appended", slices.Concat(e[0], []byte(long)), "a", ErrDamaged},
	} {
		if got, err := io.ReadAll(both.Reader("p", bytes.NewReader(tt.stream))); string(got) != tt.want || !errors.Is(err, tt.err) {
			t.Errorf("%s: %.20q, %v; want %.20q, %v", tt.name, got, err, tt.want, tt.err)
		}
		var rewritten bytes.Buffer
		if err := both.Rewrite("p", &rewritten, bytes.NewReader(tt.stream)); err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(latest.Reader("p", &rewritten))
		if tt.want != "" && (string(got) != tt.want || errors.Is(err, ErrDamaged) != errors.Is(tt.err, ErrDamaged)) {
			t.Errorf("%s, rewritten: %.20q, %v; want %.20q, %v", tt.name, got, err, tt.want, tt.err)
		}
	}
	if err := latest.Rewrite("p", io.Discard, bytes.NewReader(e[0])); !LacksKey(err) {
		t.Errorf("Rewrite without the key = %v, want a KeyError", err)
	}
}

func FuzzReader(f *testing.F) {
	f.Add(former.Seal("p", []byte(marker)))
	f.Fuzz(func(t *testing.T, stream []byte) {
		got, _ := io.ReadAll(former.Reader("p", bytes.NewReader(stream)))
		if len(got) > 0 && string(got) != marker && !bytes.Equal(got, stream) {
			t.Errorf("%q was never sealed", got)
		}
	})
}

func BenchmarkWriter(b *testing.B) {
	w, buffer := former.Writer("p", io.Discard), make([]byte, frameBytes)
	b.SetBytes(frameBytes)
	for b.Loop() {
		if _, err := w.Write(buffer); err != nil {
			b.Fatal(err)
		}
	}
}
