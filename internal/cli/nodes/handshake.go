package nodes

import (
	"fmt"
	"strings"
)

// tlsFails begins the errors of handshakes that will fail again.
const tlsFails = "no TLS connection to "

// wrongProtocol is in the errors of a listener that answers gRPC without TLS in HTTP.
const wrongProtocol = "wants TLS, or speaks HTTP, not gRPC"

// SpeaksTLS stands in a node's answer to HTTP without TLS.
const SpeaksTLS = "this port speaks TLS"

// handshakeFaults are words of errors, and what to do about them. gRPC keeps only the words of a failed
// handshake. The first row that matches holds.
var handshakeFaults = []struct{ words, remedy string }{
	{"does not look like a TLS handshake", "it does not speak TLS: leave out --tls-ca and --tls-cert, " +
		"also as WEIR_TLS_CA, WEIR_TLS_CERT and in --config, or start the node with TLS"},
	{"remote error: tls: certificate required", "it asks for a certificate: is this the address of peers? Clients use port 7070"},
	{"remote error: tls: expired certificate", "the certificate of --tls-cert has expired: make a new one with weir cert client"},
	{"remote error: tls: unknown certificate authority", "it does not trust the CA that issued --tls-cert: " +
		"give a certificate of its tls_client_ca or tls_ca"},
	{"remote error: tls: bad certificate", "it refuses the certificate of --tls-cert: give one that weir cert client has made"},
	{"signed by unknown authority", "its certificate was issued by an unknown CA: " +
		"give that CA's ca.crt with --tls-ca, or use --tls for a public CA"},
	{"certificate is valid for", otherHost},
	{"certificate is not valid for any names", otherHost},
	{"cannot validate certificate for", otherHost},
	{"certificate has expired or is not yet valid", "its certificate is out of date: renew it with weir cert node, or set this machine's clock"},
	{"x509: ", "its certificate is not accepted: look at it with weir cert show"},
	{"no application protocol", otherPort},
	{"missing selected ALPN property", otherPort},
	{SpeaksTLS, "give the CA of its certificate with --tls-ca"},
}

const (
	otherHost = "its certificate is for another host: use an address that it names, or give that name with --tls-server-name"
	otherPort = "it does not speak gRPC: give a node's gRPC address with --addr, not that of HTTP or of peers"
)

// ExplainTLS returns an error that says what to do if err is or may be about TLS, and else nil.
func ExplainTLS(err error, addr string) error {
	text := err.Error()
	for _, fault := range handshakeFaults {
		if strings.Contains(text, fault.words) {
			cause := strings.TrimPrefix(lastPart(text), "transport: authentication handshake failed: ")
			return &failure{fmt.Sprintf("%s%s: %s (%s)", tlsFails, addr, fault.remedy, strings.TrimSpace(cause)), err}
		}
	}
	if strings.Contains(text, "looked like an HTTP/1.1 header") { // a node with TLS answers plaintext in HTTP
		return &failure{fmt.Sprintf("what listens at %s %s: give --tls-ca if the node has TLS, "+
			"or else its gRPC address with --addr (weir serve listens for gRPC on port 7070)", addr, wrongProtocol), err}
	}
	// Another server of TLS closes a connection that begins in plaintext, and so does one that is full or stops.
	for _, words := range []string{"server preface: EOF", "connection reset by peer", "broken pipe"} {
		if strings.Contains(text, words) && !strings.Contains(text, "handshake failed") &&
			(strings.Contains(text, "connection error") || strings.Contains(text, "write: ")) {
			return &failure{fmt.Sprintf("%s closed the connection at once: if it speaks TLS, "+
				"give the CA of its certificate with --tls-ca (%s)", addr, lastPart(text)), err}
		}
	}
	return nil
}
