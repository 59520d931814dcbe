package seal

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"slices"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/security/keyring"
)

// ErrDamaged is returned for an envelope that was changed, cut short, or sealed for another purpose.
var ErrDamaged = errors.New("its encrypted bytes were changed, cut short or moved")

// The head of an envelope is magic, the version, the key's id, the size of the plain data, the salt, and the CRC-32C
// of all that. The checksum keeps a damaged id from looking like a missing key, so every version has it in this place.
const (
	magic     = "weir sealed"
	idBytes   = 6
	saltBytes = 24
	tagBytes  = 16

	idAt   = len(magic) + 1
	sizeAt = idAt + idBytes
	saltAt = sizeAt + 8
	sumAt  = saltAt + saltBytes

	// HeadBytes is how much of stored data [KeyOf] looks at.
	HeadBytes = sumAt + crc32.Size
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// KeyOf returns the id of the key that data was sealed with, empty for plain data. The error is [ErrDamaged] or a
// [format.NewerError].
func KeyOf(stored []byte) (string, error) {
	if !bytes.HasPrefix(stored, []byte(magic)) {
		return "", nil
	}
	if len(stored) < HeadBytes || crc32.Checksum(stored[:sumAt], castagnoli) != binary.BigEndian.Uint32(stored[sumAt:]) {
		return "", ErrDamaged
	}
	if err := format.Check(uint64(stored[len(magic)]), format.Envelope); err != nil {
		return "", err
	}
	return hex.EncodeToString(stored[idAt:sizeAt]), nil
}

// Seal returns data as it is to be stored. purpose says what the data is and where it belongs.
func (k *Keys) Seal(purpose string, plain []byte) []byte {
	if k == nil {
		return plain
	}
	return k.appendSealed(make([]byte, 0, HeadBytes+len(plain)+tagBytes), []byte(purpose), plain)
}

func (k *Keys) appendSealed(b, purpose, plain []byte) []byte {
	var head [HeadBytes]byte
	copy(head[:], magic)
	head[len(magic)] = format.Envelope
	_, _ = hex.Decode(head[idAt:sizeAt], []byte(k.ids[0])) // New has encoded it
	binary.BigEndian.PutUint64(head[sizeAt:], uint64(len(plain)))
	_, _ = rand.Read(head[saltAt:sumAt]) // it never fails
	binary.BigEndian.PutUint32(head[sumAt:], crc32.Checksum(head[:sumAt], castagnoli))
	//nolint:gosec // each envelope has a key of its own
	return cipherOf(k.keys[0], head[:]).Seal(append(b, head[:]...), onlyNonce[:], plain, purpose)
}

// Open returns the data that Seal was given, and plain data as it is. The error is a [KeyError] or one of [KeyOf].
func (k *Keys) Open(purpose string, stored []byte) ([]byte, error) {
	id, err := KeyOf(stored)
	if err == nil {
		err = k.Need(id)
	}
	if err != nil {
		return nil, err
	}
	if id == "" {
		return stored, nil
	}
	key := k.keys[slices.Index(k.ids, id)]
	plain, err := cipherOf(key, stored[:HeadBytes]).Open([]byte{}, onlyNonce[:], stored[HeadBytes:], []byte(purpose))
	if err != nil {
		return nil, ErrDamaged
	}
	return plain, nil
}

// onlyNonce is the nonce of every envelope, since no two have the same key.
var onlyNonce [12]byte

// cipherOf returns the cipher of the envelope that has a head. Its key depends on every byte of the head.
func cipherOf(key keyring.Key, head []byte) cipher.AEAD {
	block, err := aes.NewCipher(derive(key, head))
	if err != nil {
		panic(err) // the key has 32 bytes
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		panic(err) // the block is that of AES
	}
	return gcm
}
