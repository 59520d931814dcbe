package gossip

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/weir-io/weir/internal/security/keyring"
)

// The network encrypts, and memberlist sees plain text only, so that stream and plainDatagram bound what is inside
// an encrypted message too. The format is memberlist's own:
//
//	datagram   sealVersion, nonce, AES-256-GCM of the message
//	stream     sealedMessage, 4 bytes of length, then as a datagram; the tag covers the first 5 bytes too
const (
	sealVersion   = 1
	sealOverhead  = 1 + 12 + 16 // bytes of version, nonce and tag
	sealedMessage = 10
	sealedHead    = 5
)

var errNoKeyFits = errors.New("no key decrypts the message")

func aead(key *keyring.Key) cipher.AEAD {
	block, _ := aes.NewCipher(key[:])             // it fails for other sizes of key
	gcm, _ := cipher.NewGCMWithRandomNonce(block) // it fails for other ciphers
	return gcm
}

// seal returns head and a message that is encrypted with the first key.
func seal(keys []keyring.Key, head, plain []byte) []byte {
	out := make([]byte, 0, len(head)+sealOverhead+len(plain))
	//nolint:gosec // the cipher draws a random nonce
	return aead(&keys[0]).Seal(append(append(out, head...), sealVersion), nil, plain, head)
}

// unseal returns the message that follows head, or errNoKeyFits.
func unseal(keys []keyring.Key, head, sealed []byte) ([]byte, error) {
	if len(sealed) < sealOverhead || sealed[0] != sealVersion {
		return nil, errNoKeyFits
	}
	for i := range keys {
		if plain, err := aead(&keys[i]).Open(nil, nil, sealed[1:], head); err == nil {
			return plain, nil
		}
	}
	return nil, errNoKeyFits
}

// sealStream returns a message as it is written to a stream.
func sealStream(keys []keyring.Key, plain []byte) []byte {
	size := uint32(sealOverhead + len(plain)) //nolint:gosec // a list of nodes is far below 4 GiB
	return seal(keys, binary.BigEndian.AppendUint32([]byte{sealedMessage}, size), plain)
}

// unsealStream reads the message of a stream whose first byte was sealedMessage. The memory that it takes grows
// with the bytes that arrive, not with the length that they claim.
func unsealStream(keys []keyring.Key, r io.Reader) ([]byte, error) {
	head := [sealedHead]byte{sealedMessage}
	if _, err := io.ReadFull(r, head[1:]); err != nil {
		return nil, err
	}
	size := int64(binary.BigEndian.Uint32(head[1:]))
	if size > maxStreamBytes {
		return nil, fmt.Errorf("an encrypted message of %d bytes: %w", size, errTooLarge)
	}
	var sealed bytes.Buffer
	if _, err := io.CopyN(&sealed, r, size); err != nil {
		return nil, err
	}
	return unseal(keys, head[:], sealed.Bytes())
}
