package authcmd

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/security/auth"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type keyCmd struct {
	Create createCmd `cmd:"" help:"Make a key, and its principal if that is new."`
	Revoke revokeCmd `cmd:"" help:"Revoke a key now."`
	Rotate rotateCmd `cmd:"" help:"Make a new key, and let the principal's old key expire after an overlap."`
}

// issue makes a key, has add register its hash, and prints it. Since the key is made here, its secret does not
// travel, and a call that goes on to a second node adds no second key.
func issue(s *console.Streams, add func(*weirv1.OwnKey) (*weirv1.NewKeyResponse, error)) error {
	text, key, err := auth.NewKey(rand.Reader)
	if err != nil {
		return err
	}
	r, err := add(&weirv1.OwnKey{Id: key.ID, Sha256: key.Hash[:]})
	if status.Code(err) == codes.DeadlineExceeded {
		return fmt.Errorf("%w\nif weir auth list shows key %s, revoke it: nobody has its secret", err, key.ID)
	}
	if err != nil {
		return nodes.Misasked(err)
	}
	if s.JSON {
		return s.PrintJSON(map[string]string{"id": key.ID, "key": text})
	}
	s.Printf("%s\n", text)
	s.Note("key %s is made: keep it safe, it is not shown again", key.ID)
	if p := r.GetPrincipal(); p != nil {
		s.Note("%s", describe(p))
		for _, k := range p.GetKeys() {
			if k.GetExpires() != nil {
				s.Note("key %s works until %s", k.GetId(), moment(k.GetExpires()))
			}
		}
	}
	return nil
}

type bootstrapCmd struct {
	nodes.Flags
	Name string `default:"admin" placeholder:"NAME" help:"Name of the principal (default ${default})."`
}

// Help is shown by --help.
func (bootstrapCmd) Help() string {
	return `Makes the first admin of all domains, and prints its key. It needs no credential, works once per cluster, and must be run on a node's machine, against its loopback address. The key is the only text on standard output, and is not shown again.

Example:

  weir auth bootstrap --tls-ca certs/ca.crt > admin.key`
}

// Run makes the first admin.
func (c *bootstrapCmd) Run(ctx context.Context, s *console.Streams) error {
	return issue(s, func(key *weirv1.OwnKey) (*weirv1.NewKeyResponse, error) {
		r, err := nodes.Call(ctx, &c.Flags, nodes.Service.Bootstrap, &weirv1.BootstrapRequest{Name: c.Name, OwnKey: key})
		if status.Code(err) == codes.Unauthenticated {
			err = fmt.Errorf("%w\nbootstrap works once per cluster, and only from a node's own loopback: run it on a node with "+
				"--addr 127.0.0.1:PORT, or, if the cluster has its admin already, ask that admin for weir auth key create", err)
		}
		return r, err
	})
}

type createCmd struct {
	nodes.Flags
	Name string `required:"" placeholder:"NAME" help:"Name of the principal."`
	rights
	Reason string `placeholder:"TEXT" help:"Reason to record in the audit log."`
}

// Help is shown by --help.
func (createCmd) Help() string {
	return `Makes an API key and prints it. The key is the only text on standard output, and is not shown again. A principal has at most two live keys.

A new principal gets the roles, domains and expiry that are given. An existing principal keeps its settings: roles and domains may be omitted, different ones are refused, and --expires applies only to the new key. weir auth put changes a principal.

Example:

  weir auth key create --name shop-web --role limiter --domain shop --expires 90d > shop-web.key`
}

// Run makes a key.
func (c *createCmd) Run(ctx context.Context, s *console.Streams) error {
	if err := c.check(); err != nil {
		return err
	}
	return issue(s, func(key *weirv1.OwnKey) (*weirv1.NewKeyResponse, error) {
		return nodes.Call(ctx, &c.Flags, nodes.Service.CreateKey, &weirv1.CreateKeyRequest{
			Name: c.Name, Roles: c.Role, Domains: c.Domain, ExpiresIn: c.expiresIn(), OwnKey: key, Actor: input.Actor(), ChangeReason: c.Reason,
		})
	})
}

type rotateCmd struct {
	nodes.Flags
	Name    string        `arg:"" help:"The principal."`
	Overlap time.Duration `default:"24h" placeholder:"TIME" help:"How long the current key keeps working (default ${default})."`
	Reason  string        `placeholder:"TEXT" help:"Reason to record in the audit log."`
}

// Help is shown by --help.
func (rotateCmd) Help() string {
	return `Makes a new key for a principal and prints it. The current key keeps working during the overlap, so that you can distribute the new one. If two keys are live, revoke one first. --overlap 0s revokes all current keys at once. The principal's own expiry stays as it is.

Example:

  weir auth key rotate shop-web --overlap 24h > shop-web.new.key`
}

// Run makes a key in place of another.
func (c *rotateCmd) Run(ctx context.Context, s *console.Streams) error {
	return issue(s, func(key *weirv1.OwnKey) (*weirv1.NewKeyResponse, error) {
		return nodes.Call(ctx, &c.Flags, nodes.Service.RotateKey, &weirv1.RotateKeyRequest{
			Name: c.Name, Overlap: durationpb.New(c.Overlap), OwnKey: key, Actor: input.Actor(), ChangeReason: c.Reason,
		})
	})
}

type revokeCmd struct {
	nodes.Flags
	ID     string `arg:"" name:"id" help:"The key's id, or the whole key."`
	Reason string `placeholder:"TEXT" help:"Reason to record in the audit log."`
}

// Help is shown by --help.
func (revokeCmd) Help() string {
	return `Revokes a key on all nodes that the leader can reach, including for open streams. Its id is the 12 characters after weir_, as weir auth list shows them. The principal stays. The last key of the last admin of all domains cannot be revoked: rotate it with --overlap 0s.

Example:

  weir auth key revoke k3x9a0q7m2zp --reason "it was in a build log"`
}

// Run ends a key.
func (c *revokeCmd) Run(ctx context.Context, s *console.Streams) error {
	id, whole := auth.ParseKey(c.ID)
	if !whole {
		id = c.ID
	}
	if err := (&auth.Change{Action: auth.RevokeKey, KeyID: id}).Validate(); err != nil {
		return console.Usage("%v", err) // here, since it may be most of a secret
	}
	in := &weirv1.RevokeKeyRequest{Id: id, Actor: input.Actor(), ChangeReason: c.Reason}
	if _, err := nodes.Call(ctx, &c.Flags, nodes.Service.RevokeKey, in); err != nil {
		return nodes.Misasked(err)
	}
	if s.JSON {
		return s.PrintJSON(map[string]any{"id": id, "revoked": true})
	}
	s.Printf("key %s is revoked\n", id)
	return nil
}
