package dashboard

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"net/http"
	"strconv"
	"time"

	"github.com/weir-io/weir/internal/attribute/httpsource"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/login"
)

// A browser sends a cookie to every port of a host. So the cookie of a login holds its end and its key encrypted,
// with a key that is derived from the cluster's secret. Nodes keep nothing, and each of them can open it.

const (
	loginLife   = login.SessionLife
	maxLoginKey = 16 << 10 // bytes
	endBytes    = 8

	// A browser keeps 4,096 bytes of a cookie, so a long token is divided among several.
	partBytes = 3800
	maxParts  = 6
)

// A cookieJar writes and reads one encrypted cookie of one cluster.
type cookieJar struct {
	name     string // differs between clusters, which may share a host
	aead     cipher.AEAD
	purpose  []byte // is authenticated, so that one kind of cookie cannot pass for another
	life     time.Duration
	sameSite http.SameSite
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
	return &cookieJar{
		name: "weir_login_" + hex.EncodeToString(name[:4]), aead: aead, life: loginLife, sameSite: http.SameSiteStrictMode,
	}, err
}

// forAttempts returns the jar of logins that are under way at the provider. Its cookie is Lax, because the browser
// comes back from another site.
func (j *cookieJar) forAttempts() *cookieJar {
	return &cookieJar{name: j.name + "_attempt", aead: j.aead, purpose: []byte("attempt"), life: attemptLife, sameSite: http.SameSiteLaxMode}
}

// put sets a cookie whose life begins now.
func (j *cookieJar) put(w http.ResponseWriter, r *http.Request, key string, now time.Time) {
	plain, _ := binary.Append(nil, binary.BigEndian, now.Add(j.life).Unix()) // an int64 has a fixed size
	sealed := j.aead.Seal(nil, nil, append(plain, key...), j.purpose)        //nolint:gosec // this AEAD draws its nonce itself
	j.set(w, r, base64.RawURLEncoding.EncodeToString(sealed))
}

// drop has the browser delete the cookie.
func (j *cookieJar) drop(w http.ResponseWriter, r *http.Request) { j.set(w, r, "") }

// set writes the parts of a value. It deletes the part after a full last one, and further parts that the request shows.
func (j *cookieJar) set(w http.ResponseWriter, r *http.Request, value string) {
	last := len(value) / partBytes
	for i := range maxParts {
		c := &http.Cookie{ //nolint:gosec // SameSite is Strict or Lax
			Name: j.partName(i), Value: value[:min(len(value), partBytes)], Path: httpsource.Prefix(r) + Path,
			MaxAge: int(j.life / time.Second), HttpOnly: true, Secure: true, SameSite: j.sameSite,
		}
		value = value[len(c.Value):]
		if c.Value == "" {
			c.MaxAge = -1
		}
		if i <= last || len(r.CookiesNamed(c.Name)) > 0 {
			http.SetCookie(w, c)
		}
	}
}

func (j *cookieJar) partName(i int) string {
	if i == 0 {
		return j.name
	}
	return j.name + "_" + strconv.Itoa(i)
}

// get returns the key and the end of a request's login. The key is empty if there is no cookie, or if that is
// damaged or over.
func (j *cookieJar) get(r *http.Request, now time.Time) (key string, end time.Time) {
	var value []byte
	for i := 0; i < maxParts && len(value) == i*partBytes; i++ { // a short part is the last: more may be left of an earlier login
		if c, err := r.Cookie(j.partName(i)); err == nil {
			value = append(value, c.Value...)
		}
	}
	sealed, _ := base64.RawURLEncoding.AppendDecode(nil, value) // a part of it does not open
	plain, err := j.aead.Open(nil, nil, sealed, j.purpose)
	var seconds int64
	if err == nil {
		_, err = binary.Decode(plain, binary.BigEndian, &seconds)
	}
	if end = time.Unix(seconds, 0); err != nil || !now.Before(end) {
		return "", time.Time{}
	}
	return string(plain[endBytes:]), end
}
