package ui

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"net/http"
	"time"

	"github.com/weir-io/weir/limiter"
)

// A browser sends a cookie to every port of a host. So the cookie of a login holds its end and its key encrypted,
// with a key that is derived from the cluster's secret. Nodes keep nothing, and each of them can open it.

const (
	loginLife   = 12 * time.Hour
	maxLoginKey = 2800 // bytes; a browser keeps 4,096 of a cookie
	endBytes    = 8
)

// A cookieJar writes and reads the login cookies of one cluster.
type cookieJar struct {
	name string // differs between clusters, which may share a host
	aead cipher.AEAD
}

var errNoSecret = &limiter.Error{Code: limiter.Shed, Message: "this node has not joined its cluster yet: try again, or open another node"}

func jarOf(derive func(purpose string) []byte) (*cookieJar, error) {
	name, key := derive("weir dashboard cookie name"), derive("weir dashboard cookie key")
	if name == nil || key == nil {
		return nil, errNoSecret
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	return &cookieJar{name: "weir_login_" + hex.EncodeToString(name[:4]), aead: aead}, err
}

// put sets the cookie of a login that begins now.
func (j *cookieJar) put(w http.ResponseWriter, key string, now time.Time) {
	plain, _ := binary.Append(nil, binary.BigEndian, now.Add(loginLife).Unix()) // an int64 has a fixed size
	sealed := j.aead.Seal(nil, nil, append(plain, key...), nil)                 //nolint:gosec // this AEAD draws its nonce itself
	j.set(w, base64.RawURLEncoding.EncodeToString(sealed), int(loginLife/time.Second))
}

// drop has the browser delete the cookie.
func (j *cookieJar) drop(w http.ResponseWriter) { j.set(w, "", -1) }

func (j *cookieJar) set(w http.ResponseWriter, value string, seconds int) {
	http.SetCookie(w, &http.Cookie{
		Name: j.name, Value: value, Path: Path, MaxAge: seconds, HttpOnly: true, Secure: true, SameSite: http.SameSiteStrictMode,
	})
}

// get returns the key and the end of a request's login. The key is empty if there is no cookie, or if that is
// damaged or over.
func (j *cookieJar) get(r *http.Request, now time.Time) (key string, end time.Time) {
	c, err := r.Cookie(j.name)
	if err != nil {
		return "", time.Time{}
	}
	sealed, _ := base64.RawURLEncoding.DecodeString(c.Value) // a part of it does not open
	plain, err := j.aead.Open(nil, nil, sealed, nil)
	var seconds int64
	if err == nil {
		_, err = binary.Decode(plain, binary.BigEndian, &seconds)
	}
	if end = time.Unix(seconds, 0); err != nil || !now.Before(end) {
		return "", time.Time{}
	}
	return string(plain[endBytes:]), end
}
