// Package seal encrypts what weir stores, with AES-256-GCM and the keys of the setting data_key.
//
// Sealed data is an envelope: a head that names the key by its id, and the encrypted bytes. Each envelope has a
// key of its own, which is derived from the data key and a random salt, so a data key may seal any number of
// them. An envelope opens only for the purpose that it was sealed for.
//
// Data without a head is plain, and is read as it is: so a key can be given to a node that has data. A missing
// key is a [KeyError], and never [ErrDamaged].
//
// [Keys] are safe for concurrent use. The nil *Keys has no key: it writes plain data, and opens no envelope.
package seal

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/security/keyring"
)

// Keys are the keys of a file. The first seals, and all open.
type Keys struct {
	file string
	keys []keyring.Key
	ids  []string // of keys
}

// Load reads the keys of a file. It returns nil for an empty path.
func Load(path string) (*Keys, error) {
	if path == "" {
		return nil, nil
	}
	keys, err := keyring.Read(path)
	if err != nil {
		return nil, fmt.Errorf("--data-key: %w", err)
	}
	return New(path, keys...), nil
}

// New returns one or more keys. Errors say that they are those of a file.
func New(file string, keys ...keyring.Key) *Keys {
	k := &Keys{file: file, keys: keys}
	for _, key := range keys {
		k.ids = append(k.ids, hex.EncodeToString(derive(key, []byte("weir key id"))[:idBytes]))
	}
	return k
}

// derive returns the first block of HKDF-Expand (RFC 5869) with SHA-256.
func derive(key keyring.Key, info []byte) []byte {
	h := hmac.New(sha256.New, key[:])
	_, _ = h.Write(info) // a hash returns no error
	_, _ = h.Write([]byte{1})
	return h.Sum(nil)
}

// Format prints the ids of the keys, and never the keys.
func (k *Keys) Format(f fmt.State, _ rune) { _, _ = fmt.Fprint(f, k.IDs()) }

// IDs returns the ids of all keys. An id tells nothing about its key.
func (k *Keys) IDs() []string {
	if k == nil {
		return nil
	}
	return slices.Clone(k.ids)
}

// First returns the id of the key that seals, empty if there is none.
func (k *Keys) First() string {
	if k == nil {
		return ""
	}
	return k.ids[0]
}

// Need returns a [KeyError] unless the key of an id is there. The empty id stands for plain data.
func (k *Keys) Need(id string) error {
	switch {
	case id == "" || k != nil && slices.Contains(k.ids, id):
		return nil
	case k == nil:
		return &KeyError{ID: id}
	}
	return &KeyError{ID: id, File: k.file, Has: k.IDs()}
}

// A KeyError is returned for data whose key is not given. The data must be left as it is.
type KeyError struct {
	ID   string   // of the key that is needed
	File string   // of the keys that were given; empty = none were
	Has  []string // their ids
}

func (e *KeyError) Error() string {
	if e.File == "" {
		return fmt.Sprintf("it is encrypted with the data key %s, and is left as it is: give the file with that key as --data-key", e.ID)
	}
	return fmt.Sprintf("it is encrypted with the data key %s, and is left as it is: add that key to the --data-key file %s, which has only %s",
		e.ID, e.File, strings.Join(e.Has, ", "))
}

// LacksKey reports whether err is or wraps a [KeyError].
func LacksKey(err error) bool { return errors.As(err, new(*KeyError)) }
