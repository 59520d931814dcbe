package certcmd

import (
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/security/certs"
)

type showCmd struct {
	Files []string `arg:"" optional:"" name:"file" help:"PEM files with certificates."`
	Dir   string   `placeholder:"DIR" help:"Show all .crt files of a directory."`
}

// Help returns the text of --help.
func (*showCmd) Help() string {
	return `Prints the identity, hosts, issuer and validity of each certificate, and never a key.

Examples:

  weir cert show certs/a.crt
  weir cert show --dir certs -o json`
}

// Run prints the certificates.
func (c *showCmd) Run(s *console.Streams) error {
	files, err := c.files()
	if err != nil {
		return err
	}
	var all []description
	for _, file := range files {
		list, err := certs.Read(file)
		if err != nil {
			return err
		}
		for _, cert := range list {
			all = append(all, describe(file, cert))
		}
	}
	if s.JSON {
		return s.PrintJSON(all)
	}
	for i, d := range all {
		if i > 0 {
			s.Printf("\n")
		}
		d.print(s)
	}
	return nil
}

// files returns the files that were named, and those of --dir.
func (c *showCmd) files() ([]string, error) {
	if c.Dir == "" {
		if len(c.Files) == 0 {
			return nil, console.Usage("no certificate is named: give its file, or --dir")
		}
		return c.Files, nil
	}
	entries, err := os.ReadDir(c.Dir)
	if err != nil {
		return nil, fmt.Errorf("--dir: %w", err)
	}
	files := slices.Clone(c.Files)
	for _, e := range entries {
		if filepath.Ext(e.Name()) == ".crt" {
			files = append(files, filepath.Join(c.Dir, e.Name()))
		}
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("--dir: %s has no .crt file", c.Dir)
	}
	return files, nil
}

// A description is what is printed of a certificate.
type description struct {
	File       string    `json:"file"`
	KeyFile    string    `json:"key_file,omitempty"`    // if it was just written
	GossipKeys string    `json:"gossip_keys,omitempty"` // likewise
	Identity   string    `json:"identity,omitempty"`
	Problem    string    `json:"problem,omitempty"` // why it has no identity
	Authority  bool      `json:"authority"`
	Subject    string    `json:"subject"`
	Issuer     string    `json:"issuer"`
	Hosts      []string  `json:"hosts,omitempty"`
	NotBefore  time.Time `json:"not_before"`
	NotAfter   time.Time `json:"not_after"`
	SHA256     string    `json:"sha256"`
}

func describe(file string, c *x509.Certificate) description {
	d := description{
		File: file, Authority: c.IsCA, Subject: c.Subject.String(), Issuer: c.Issuer.String(), Hosts: slices.Clone(c.DNSNames),
		NotBefore: c.NotBefore, NotAfter: c.NotAfter, SHA256: fmt.Sprintf("%x", sha256.Sum256(c.Raw)),
	}
	for _, ip := range c.IPAddresses {
		d.Hosts = append(d.Hosts, ip.String())
	}
	if id, err := certs.IdentityOf(c); err == nil {
		d.Identity = id.String()
	} else if id := certs.SPIFFEID(c); id != "" {
		d.Identity = id
	} else if !c.IsCA {
		d.Problem = err.Error()
	}
	return d
}

func (d *description) print(s *console.Streams) {
	subject := d.Subject
	if d.Authority {
		subject += " (CA)"
	}
	for _, row := range [][2]string{
		{"certificate", d.File}, {"key", d.KeyFile}, {"gossip keys", d.GossipKeys}, {"identity", d.Identity}, {"no identity", d.Problem},
		{"subject", subject}, {"hosts", strings.Join(d.Hosts, ", ")}, {"issuer", d.Issuer}, {"expires", d.expiry(now())}, {"sha256", d.SHA256},
	} {
		if row[1] != "" {
			s.Printf("%-12s %s\n", row[0], row[1])
		}
	}
}

// expiry returns when the certificate expires, and how that relates to now.
func (d *description) expiry(now time.Time) string {
	const day = 24 * time.Hour
	end := d.NotAfter.Format(time.RFC3339)
	switch left := d.NotAfter.Sub(now); {
	case left < 0:
		return end + " (expired)"
	case now.Before(d.NotBefore):
		return end + " (not valid before " + d.NotBefore.Format(time.RFC3339) + ")"
	case left < day:
		return end + " (in " + console.Seconds(left.Seconds()) + ")"
	default:
		return end + " (in " + console.Counted(int64(left.Round(day)/day), "day") + ")"
	}
}
