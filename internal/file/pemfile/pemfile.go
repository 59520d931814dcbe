// Package pemfile reads certificates and private keys as tools, shells and people write them: in UTF-8 or UTF-16,
// indented, joined without line ends, in any order, and certificates also in DER. For a form that it does not read,
// the error says how to convert it.
//
// All functions are safe for concurrent use.
package pemfile

import (
	"bytes"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/file/smallfile"
)

const (
	begin     = "-----BEGIN"
	certBlock = "CERTIFICATE"
)

// afterBegin matches a block behind its first word: its type, its content, and the type of its last line.
var afterBegin = regexp.MustCompile(`(?s)^ ([^-\n]+)-----(.*?)-----END ([^-\n]+)-----`)

// blocks returns the PEM blocks of a text. Unlike [pem.Decode] it skips no damaged one: a file that is half written
// must not take an authority out.
func blocks(text []byte) (all []*pem.Block, _ error) {
	line, before, first := 1, "", true
	for part := range strings.SplitSeq(string(filetext.Decode(text)), begin) {
		line += strings.Count(before, "\n")
		commented := strings.Contains(before[strings.LastIndexByte(before, '\n')+1:], "#")
		skip := first || commented
		before, first = part, false
		if skip {
			continue
		}
		block := decode(part)
		if block == nil {
			return nil, fmt.Errorf("the PEM block that begins in line %d is damaged or cut off", line)
		}
		all = append(all, block)
	}
	return all, nil
}

// decode returns the block that follows the word BEGIN, or nil if it is damaged.
func decode(text string) *pem.Block {
	if block, _ := pem.Decode([]byte(begin + text)); block != nil {
		return block
	}
	m := afterBegin.FindStringSubmatch(text)
	if m == nil || m[1] != m[3] {
		return nil
	}
	content := strings.NewReplacer(`\n`, "", `\r`, "").Replace(m[2]) // line ends of a JSON string
	der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(content), ""))
	if err != nil {
		return nil
	}
	return &pem.Block{Type: m[1], Bytes: der}
}

// Certificates returns the certificates of a text in its order, at least one.
func Certificates(text []byte) ([]*x509.Certificate, error) {
	list, err := readable(text)
	if err != nil {
		return nil, err
	}
	return list, nil
}

// readable returns the certificates that package x509 can parse, and an error if those are none or not all.
func readable(text []byte) (list []*x509.Certificate, err error) {
	if der, _ := x509.ParseCertificates(text); len(der) > 0 {
		return der, nil
	}
	all, err := blocks(text)
	for i, block := range all {
		if block.Type != certBlock {
			continue
		}
		if c, bad := x509.ParseCertificate(block.Bytes); bad == nil {
			list = append(list, c)
		} else {
			err = fmt.Errorf("PEM block %d: %w", i+1, bad)
		}
	}
	if len(list) == 0 && err == nil {
		err = errors.New("it has no certificate in PEM: " + describe(text, all))
	}
	return list, err
}

// describe says what a file holds that lacks what was looked for.
func describe(text []byte, all []*pem.Block) string {
	switch text = bytes.TrimSpace(text); {
	case len(all) > 0 && all[0].Type == "PKCS7":
		return "it is PKCS #7, which openssl pkcs7 -print_certs converts"
	case len(all) > 0 && all[0].Type == "TRUSTED CERTIFICATE":
		return "it has OpenSSL's trust settings, which openssl x509 removes"
	case len(all) > 0:
		return fmt.Sprintf("it begins with a block of type %.40q", all[0].Type)
	case len(text) == 0:
		return "it is empty"
	case bytes.HasPrefix(text, []byte("LS0tLS1CRUdJT")):
		return "it is PEM in base64, as in a Kubernetes Secret, which base64 -d converts"
	case bytes.Contains(text, []byte("B\x00E\x00G\x00I\x00N")):
		return "it is UTF-16 without a byte order mark, so save it as UTF-8"
	case text[0] == 0x30 && bytes.IndexByte(text, 0x06) > 0: // an ASN.1 sequence with an object identifier
		return "it is binary, such as PKCS #12 or DER, which openssl pkcs12 -nodes or openssl pkey converts"
	}
	return "no line begins with " + begin
}

// AddRoots adds the certificates of a text to a pool. It skips those that package x509 refuses if there are others,
// because the bundles of operating systems have some.
func AddRoots(pool *x509.CertPool, text []byte) error {
	list, err := readable(text)
	if len(list) == 0 {
		return err
	}
	for _, c := range list {
		pool.AddCert(c)
	}
	return nil
}

// LoadRoots is [AddRoots] for a file.
func LoadRoots(pool *x509.CertPool, path string) error {
	text, err := smallfile.Read(path)
	if err != nil {
		return err
	}
	if err := AddRoots(pool, text); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}
