// Package certcmd is the command weir cert: a small certificate authority in a directory. It talks to no node.
package certcmd

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/security/keyring"
)

// Cert is the command weir cert.
type Cert struct {
	CA     caCmd     `cmd:"" name:"ca" help:"Make a certificate authority (CA) and gossip keys."`
	Node   nodeCmd   `cmd:"" help:"Issue or renew the certificate of a node."`
	Client clientCmd `cmd:"" help:"Issue or renew the certificate of a client."`
	Key    keyCmd    `cmd:"" help:"Make a file with a random key, for example for --data-key."`
	Show   showCmd   `cmd:"" help:"Show the identities in certificates, and when they expire."`
}

// Help returns the text of --help.
func (*Cert) Help() string {
	return `A small certificate authority (CA) in a directory. Nodes need ca.crt, gossip.keys and their own two files; keep ca.key away from them.

Examples:

  weir cert ca --dir certs
  weir cert node --dir certs --node-id a --host a.internal
  weir cert client --dir certs --name shop`
}

func now() time.Time { return time.Unix(0, clock.NewSystem().Now()) }

// validity returns the validity that --expires asks for.
func validity(expires time.Duration) (certs.Validity, error) {
	if expires <= 0 {
		return certs.Validity{}, console.Usage("--expires: %v is not positive: give a time like 90d", expires)
	}
	return certs.ValidFor(now(), expires), nil
}

type caCmd struct {
	Dir     string        `required:"" placeholder:"DIR" help:"Directory for ca.crt, ca.key and gossip.keys."`
	Expires time.Duration `default:"3650d" placeholder:"TIME" help:"How long the CA is valid (default ${default})."`
	Keep    bool          `help:"Succeed if the directory has a CA already, for scripts that run at every start."`
}

// Help returns the text of --help.
func (*caCmd) Help() string {
	return `Writes ca.crt, ca.key and gossip.keys. It never replaces a CA, and keeps existing gossip keys.

Examples:

  weir cert ca --dir certs`
}

// Run makes the authority.
func (c *caCmd) Run(s *console.Streams) error {
	valid, err := validity(c.Expires)
	if err != nil {
		return err
	}
	ca, err := certs.NewAuthority(c.Dir, valid)
	if errors.Is(err, fs.ErrExist) && c.Keep {
		ca, err = certs.OpenAuthority(c.Dir)
	}
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%w: a CA is never replaced, so give another --dir", err)
	}
	if err != nil {
		return fmt.Errorf("--dir: %w", err)
	}
	gossip := filepath.Join(c.Dir, "gossip.keys")
	if err := atomicfile.Create(gossip, keyring.Text(keyring.New()), 0o600); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return report(s, ca.Files, gossip)
}

// issueFlags say which authority issues a certificate, and for how long.
type issueFlags struct {
	Dir     string        `required:"" placeholder:"DIR" help:"Directory of weir cert ca, where the new files go too."`
	Expires time.Duration `default:"365d" placeholder:"TIME" help:"How long the certificate is valid (default ${default})."`
}

// issue opens the authority, has it write a certificate, and reports that.
func (f *issueFlags) issue(s *console.Streams, write func(*certs.Authority, certs.Validity) (certs.Files, error)) error {
	valid, err := validity(f.Expires)
	if err != nil {
		return err
	}
	ca, err := certs.OpenAuthority(f.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: give the --dir of weir cert ca", err)
	}
	if err != nil {
		return err
	}
	switch end := ca.Certificate.NotAfter; {
	case end.Before(now()):
		return fmt.Errorf("%s expired at %s: make a new CA with weir cert ca", ca.Files.Cert, end.Format(time.RFC3339))
	case end.Before(valid.NotAfter):
		s.Warn("the certificate expires with its CA, at %s", end.Format(time.RFC3339))
		valid.NotAfter = end
	}
	files, err := write(ca, valid)
	if err != nil {
		return err
	}
	return report(s, files, "")
}

type nodeCmd struct {
	Issue  issueFlags `embed:""`
	NodeID string     `required:"" placeholder:"ID" help:"Id of the node."`
	Host   []string   `placeholder:"HOST" help:"DNS name or IP address under which clients dial it; may be repeated."`
	Out    string     `placeholder:"DIR" help:"Also copy what the node needs to this directory: its two files, ca.crt, and gossip.keys if it has none."`
}

// Help returns the text of --help.
func (*nodeCmd) Help() string {
	return `Writes ID.crt and ID.key, replacing earlier files of that node. The certificate also names localhost, 127.0.0.1 and ::1.

Examples:

  weir cert node --dir certs --node-id a --host a.internal --host 10.0.0.1`
}

// Run issues the certificate.
func (c *nodeCmd) Run(s *console.Streams) error {
	if err := certs.CheckName(c.NodeID); err != nil {
		return console.Usage("--node-id: %w", err)
	}
	for _, host := range c.Host {
		if err := certs.CheckHost(host); err != nil {
			return console.Usage("--host: %w", err)
		}
	}
	return c.Issue.issue(s, func(ca *certs.Authority, valid certs.Validity) (certs.Files, error) {
		files, err := ca.IssueNode(c.NodeID, c.Host, valid)
		if err != nil || c.Out == "" {
			return files, err
		}
		return copyForNode(ca, files, c.Out)
	})
}

type clientCmd struct {
	Issue issueFlags `embed:""`
	Name  string     `required:"" placeholder:"NAME" help:"Name of the principal that the client authenticates as."`
}

// Help returns the text of --help.
func (*clientCmd) Help() string {
	return `Writes NAME.crt and NAME.key, replacing earlier files of that client. Its rights are those of the principal NAME.

Examples:

  weir cert client --dir certs --name shop --expires 90d`
}

// Run issues the certificate.
func (c *clientCmd) Run(s *console.Streams) error {
	if err := certs.CheckName(c.Name); err != nil {
		return console.Usage("--name: %w", err)
	}
	return c.Issue.issue(s, func(ca *certs.Authority, valid certs.Validity) (certs.Files, error) {
		return ca.IssueClient(c.Name, valid)
	})
}

// report prints the certificate that was written, and the files beside it.
func report(s *console.Streams, files certs.Files, gossipKeys string) error {
	list, err := certs.Read(files.Cert)
	if err != nil {
		return err
	}
	d := describe(files.Cert, list[0])
	d.KeyFile, d.GossipKeys = files.Key, gossipKeys
	if s.JSON {
		return s.PrintJSON(d)
	}
	d.print(s)
	return nil
}
