package keyring

import (
	"encoding/hex"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/errtest"
)

func TestOtherFormsOfAKey(t *testing.T) {
	key := Key{0: 0xff, 5: '\n', 31: '\n'}
	utf16 := "\xff\xfe" + strings.Join(strings.Split(string(Text(key)), ""), "\x00") + "\x00"
	for name, text := range map[string]string{"raw": string(key[:]), "hex": hex.EncodeToString(key[:]) + "\r\n", "UTF-16": utf16} {
		if got, err := Parse([]byte(text)); err != nil || !slices.Equal(got, []Key{key}) {
			t.Errorf("%s is not read as the key: %v", name, err)
		}
	}
	for _, text := range []string{"# a comment of thirty-two bytes\n", strings.Repeat("ab", 16)} {
		if _, err := Parse([]byte(text)); len(text) != len(key) || !errtest.Contains(err, "there is no key", "has 24 bytes") {
			t.Errorf("%q, of %d bytes, gives %v; want an error", text, len(text), err)
		}
	}
}

func TestKeyInPlaceOfItsFileIsNotShown(t *testing.T) {
	key := strings.TrimSpace(string(Text(New())))
	if _, err := Read(key); err == nil || strings.Contains(err.Error(), key[:8]) {
		t.Errorf("Read = %v, want an error without the key", err)
	}
}
