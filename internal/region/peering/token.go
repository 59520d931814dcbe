package peering

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"strings"

	"google.golang.org/protobuf/proto"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// TokenPrefix begins every token. A checksum and a RegionToken follow, in base64.
const TokenPrefix = "weir-region-"

const (
	// MaxToken bounds the bytes of a token with its white space.
	MaxToken     = 16 << 10
	checksumSize = 4
)

func encodeToken(t *weirv1.RegionToken) (string, error) {
	b, err := proto.Marshal(t)
	return TokenPrefix + base64.RawURLEncoding.EncodeToString(append(hash(b)[:checksumSize], b...)), err
}

// decodeToken reads a token, which a mail or a terminal may have wrapped. Its errors do not quote the text.
func decodeToken(text string) (*weirv1.RegionToken, error) {
	if len(text) > MaxToken {
		return nil, invalid("a token has at most %d bytes: give only what weir regions invite has printed", MaxToken)
	}
	text, ok := strings.CutPrefix(strings.Join(strings.Fields(text), ""), TokenPrefix)
	if !ok {
		return nil, invalid("a token begins with %s: make one in the other region with weir regions invite", TokenPrefix)
	}
	t := &weirv1.RegionToken{}
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) < checksumSize || !bytes.HasPrefix(hash(b[checksumSize:]), b[:checksumSize]) ||
		proto.Unmarshal(b[checksumSize:], t) != nil {
		return nil, invalid("the token is damaged or cut short: copy all of it again")
	}
	return t, checkPeer(t.GetInviter())
}

func hash(b []byte) []byte {
	sum := sha256.Sum256(b)
	return sum[:]
}

// newSecret returns the secret of a token, or the seed of a key.
func newSecret() []byte {
	b := make([]byte, 32)
	_, _ = rand.Read(b) // it never fails
	return b
}
