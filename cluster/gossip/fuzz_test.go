package gossip

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/weir-io/weir/internal/security/keyring"
)

// A sealed stream is read back with any of the keys. It is refused once a byte has changed, and so are arbitrary bytes.
func FuzzEnvelope(f *testing.F) {
	keys := []keyring.Key{{1}, {2}}
	f.Add([]byte("ping"), uint(3), byte(1))
	f.Add([]byte{0xff, 0xff, 0xff, 0xff}, uint(20), byte(0x80))
	f.Add(sealStream([]keyring.Key{{3}}, []byte("of another cluster"))[1:], uint(4), byte(1))
	f.Fuzz(func(t *testing.T, plain []byte, at uint, flip byte) {
		plain = plain[:min(len(plain), maxStreamBytes-sealOverhead)]
		sealed := sealStream(keys[1:], plain)[1:] // the caller has read the first byte
		if got, err := unsealStream(keys, bytes.NewReader(sealed)); err != nil || !bytes.Equal(got, plain) {
			t.Fatalf("%x is read back as %x, %v", plain, got, err)
		}
		sealed[at%uint(len(sealed))] ^= max(flip, 1)
		for _, b := range [][]byte{sealed, plain} {
			got, err := unsealStream(keys, bytes.NewReader(b))
			cutShort := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
			if !cutShort && !errors.Is(err, errNoKeyFits) && !errors.Is(err, errTooLarge) {
				t.Errorf("the stream %x is read as %x, %v, want it refused", b, got, err)
			}
			if got, err := unseal(keys, nil, b); !errors.Is(err, errNoKeyFits) {
				t.Errorf("the datagram %x is read as %x, %v, want errNoKeyFits", b, got, err)
			}
		}
	})
}

// wrappers returns the kinds of all wrappers that memberlist would unpack in a datagram, the outer ones first.
func wrappers(b []byte) []byte {
	if len(b) == 0 {
		return nil
	}
	found := []byte{b[0]}
	switch b[0] {
	case compressedMessage, labelMessage:
	case checksumMessage:
		found = append(found, wrappers(b[min(5, len(b)):])...)
	case compoundMessage:
		in := bytes.NewBuffer(b[1:])
		count, _ := in.ReadByte() // it is 0 at the end
		for sizes := in.Next(2 * int(count)); len(sizes) >= 2; sizes = sizes[2:] {
			found = append(found, wrappers(in.Next(int(sizes[0])<<8|int(sizes[1])))...)
		}
	default:
		return nil
	}
	return found
}

// A datagram that reaches memberlist has at most a checksum around one list of messages.
func FuzzDatagram(f *testing.F) {
	f.Add([]byte{checksumMessage, 0, 0, 0, 0, compoundMessage, 2, 0, 1, 0, 1, pingMessage, ackMessage})
	f.Add([]byte{compoundMessage, 2, 0, 1, 0, 1, pingMessage, compressedMessage})
	f.Fuzz(func(t *testing.T, b []byte) {
		further := bytes.TrimPrefix(bytes.TrimPrefix(wrappers(b), []byte{checksumMessage}), []byte{compoundMessage})
		if plainDatagram(b) && len(further) > 0 {
			t.Errorf("%x is taken, but has the wrappers %v", b, further)
		}
	})
}
