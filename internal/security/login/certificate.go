package login

import (
	"crypto/x509"
	"hash/maphash"
	"math/big"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/security/certs"
)

// byCertificate returns the principal that a client's certificate names. c may be nil.
func (a *Authenticator) byCertificate(c *x509.Certificate) (auth.Caller, *auth.Failure) {
	name, ok := certs.ClientName(c)
	if !ok {
		message := "the call has no credential: send an API key or a token as authorization: Bearer, or show a client certificate"
		if c != nil && certs.SPIFFEID(c) != "" {
			message = "the certificate's SPIFFE id is not below spiffe_clients, or gives a name of more than 64 characters"
		} else if c != nil {
			message = "the certificate does not name weir://client/NAME: show one that does, or send an API key as authorization: Bearer"
		}
		return auth.Caller{}, &auth.Failure{Reason: auth.Missing, Message: message}
	}
	credential, now := a.serials.credential(c), a.cfg.Clock.Now()
	if time.Unix(0, now).After(c.NotAfter) { // a connection may outlive its certificate
		return auth.Caller{}, &auth.Failure{
			Reason: auth.Expired, Credential: credential, Principal: name,
			Message: "the client certificate has expired: connect with a new one",
		}
	}
	principals, known := a.cfg.Principals()
	if !known {
		return auth.Caller{}, a.uninformed(credential)
	}
	return principals.ByName(name, credential, now)
}

// serials remembers the text of certificates' serial numbers. Each certificate has two slots, which it may share
// with others: one that was pushed out is written again.
type serials [4096][2]atomic.Pointer[serial]

type serial struct {
	number     *big.Int
	credential string
}

var serialSeed = maphash.MakeSeed()

// credential returns what [auth.Caller.Credential] is for a certificate.
func (s *serials) credential(c *x509.Certificate) string {
	slots := &s[maphash.Bytes(serialSeed, c.Signature)%uint64(len(s))]
	for i := range slots {
		if known := slots[i].Load(); known != nil && known.number.Cmp(c.SerialNumber) == 0 {
			return known.credential
		}
	}
	made := &serial{c.SerialNumber, "certificate:" + c.SerialNumber.Text(16)}
	slots[1].Store(slots[0].Swap(made))
	return made.credential
}
