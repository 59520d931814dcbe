package auth

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

func TestKeysHaveTheirFormat(t *testing.T) {
	form := regexp.MustCompile(`^weir_([a-z0-9]{12})_[A-Za-z0-9_-]{43}([0-9A-Za-z]{6})$`)
	random := rand.NewChaCha8([32]byte{})
	var padded, underscores int
	for range 200 {
		text, key, err := NewKey(random)
		parts := form.FindStringSubmatch(text)
		if err != nil || parts == nil || parts[1] != key.ID || key.Hash != sha256.Sum256([]byte(text)) {
			t.Fatalf("NewKey = %q, %+v, %v", text, key, err)
		}
		sum := 0
		for _, digit := range parts[2] {
			sum = sum*62 + strings.IndexRune("0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz", digit)
		}
		if want := crc32.ChecksumIEEE([]byte(text[:61])); sum != int(want) {
			t.Errorf("%s has the checksum %d, want %d", text, sum, want)
		}
		if id, ok := ParseKey(text); !ok || id != key.ID {
			t.Errorf("ParseKey(%s) = %q, %v", text, id, ok)
		}
		padded += strings.Count(parts[2][:1], "0")
		underscores += strings.Count(text, "_") - 2
	}
	if padded == 0 || underscores == 0 {
		t.Errorf("%d checksums are padded and %d secrets have '_': want some of both", padded, underscores)
	}
	if _, _, err := NewKey(bytes.NewReader(make([]byte, 40))); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a key was made of too little randomness, or the error is wrong: %v", err)
	}
}

func TestMistypedKeysAreNoKeys(t *testing.T) {
	text, _, _ := NewKey(rand.NewChaCha8([32]byte{}))
	wrong := []string{"", "weir_", text[:66], text + "\n"}
	for i := range text {
		wrong = append(wrong, text[:i]+string(text[i]^1)+text[i+1:])
	}
	for _, body := range []string{"weir_ABCDEFGHIJKL" + text[17:61], text[:30] + "+" + text[31:61]} {
		wrong = append(wrong, body+checksum(body))
	}
	for _, w := range wrong {
		if _, ok := ParseKey(w); ok {
			t.Errorf("ParseKey(%q) succeeds", w)
		}
	}
}

func TestKeyGivenAsRoleIsNotRepeated(t *testing.T) {
	text, _, err := NewKey(rand.NewChaCha8([32]byte{}))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ParseRoles(text); err == nil || strings.Contains(err.Error(), text[18:26]) {
		t.Errorf("error %v, want one without the secret", err)
	}
}
