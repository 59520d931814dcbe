package regioncmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/file/smallfile"
	"github.com/weir-io/weir/internal/region/peering"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// side are the flags of both sides of a join.
type side struct {
	nodes.Flags
	Name    string   `placeholder:"NAME" help:"The name of this region; needed only the first time."`
	Address []string `placeholder:"HOST:PORT" help:"Where other regions reach the --region-addr of this one's nodes; needed only the first time."`
	Reason  string   `placeholder:"TEXT" help:"Reason to record in the audit log."`
}

type inviteCmd struct{ side }

// Help is shown by --help.
func (inviteCmd) Help() string {
	return `Prints a secret token for weir regions join in another region. It admits one cluster, within 24 hours.
Each pair of regions joins once, so three regions need three tokens. The region that invites keeps its counts.

Example:

  weir regions invite --name eu --address eu.example.com:7073 > eu.token`
}

// Run prints a token.
func (c *inviteCmd) Run(ctx context.Context, s *console.Streams) error {
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.InviteRegion, &weirv1.InviteRegionRequest{
		Name: c.Name, Addresses: c.Address, Actor: input.Actor(), ChangeReason: c.Reason,
	})
	if err != nil {
		return nodes.Misasked(err)
	}
	if !r.GetListens() {
		s.Warn("the node that responded has no --region-addr: the join needs it at the nodes behind --address")
	}
	expires := r.GetExpires().AsTime().Format(time.RFC3339)
	if s.JSON {
		return s.PrintJSON(map[string]string{"region": r.GetRegion(), "token": r.GetToken(), "expires": expires})
	}
	s.Printf("%s\n", r.GetToken())
	s.Note("this secret token lets one cluster join %s, until %s; run there: weir regions join --name NAME --address HOST:PORT TOKEN",
		r.GetRegion(), expires)
	return nil
}

type joinCmd struct {
	side
	Token         string `arg:"" help:"The token, a file with it, or - for standard input."`
	DiscardCounts bool   `help:"Join even if this region's counts of global policies are lost as a result."`
}

// Help is shown by --help.
func (joinCmd) Help() string {
	return `Joins this region with the region that made the token. Each must be able to reach all addresses of the other. If the response
is lost, repeat the command. After a change of addresses, join again with a new token.

Example:

  weir regions join --name us --address us.example.com:7073 eu.token`
}

// Run joins a region.
func (c *joinCmd) Run(ctx context.Context, s *console.Streams) error {
	token, err := c.readToken(s.In)
	if err != nil {
		return err
	}
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.JoinRegion, &weirv1.JoinRegionRequest{
		Name: c.Name, Addresses: c.Address, Actor: input.Actor(), ChangeReason: c.Reason,
		Token: strings.ToValidUTF8(string(filetext.Decode(token)), "?"), DiscardCounts: c.DiscardCounts,
	})
	if err != nil {
		return nodes.Misasked(err)
	}
	if s.JSON {
		return s.PrintJSON(map[string]string{"region": r.GetRegion(), "peer": r.GetPeer()})
	}
	s.Printf("regions %s and %s are peers: weir regions shows their lag\n", r.GetRegion(), r.GetPeer())
	return nil
}

// readToken returns the token's text. Its errors do not quote the argument, which may be a part of a token.
func (c *joinCmd) readToken(stdin io.Reader) ([]byte, error) {
	if c.Token == "-" {
		return io.ReadAll(io.LimitReader(stdin, peering.MaxToken+1))
	}
	text, err := smallfile.Read(c.Token)
	unopened, ok := errors.AsType[*fs.PathError](err)
	switch {
	case ok && strings.HasPrefix(strings.TrimSpace(c.Token), peering.TokenPrefix):
		return []byte(c.Token), nil
	case ok:
		return nil, fmt.Errorf("the argument is neither a token, which begins with %s, nor a file: %w", peering.TokenPrefix, unopened.Err)
	}
	return text, err
}

type removeCmd struct {
	nodes.Flags
	Name   string `arg:"" help:"The other region."`
	Force  bool   `help:"Remove it even if that gives back what was spent there of global prepaid balances."`
	Reason string `placeholder:"TEXT" help:"Reason to record in the audit log."`
}

// Help is shown by --help.
func (removeCmd) Help() string {
	return `Removes a peer of this region. Its hits stop counting here, and its calls are refused. Other regions are
not notified, so run the command in each of them. A region that removes its last peer gets a new key at its next join,
and may take a new name.

Example:

  weir regions remove ap --reason "the site is closed"`
}

// Run removes a peer.
func (c *removeCmd) Run(ctx context.Context, s *console.Streams) error {
	in := &weirv1.RemoveRegionRequest{Name: c.Name, Actor: input.Actor(), ChangeReason: c.Reason, Force: c.Force}
	if _, err := nodes.Call(ctx, &c.Flags, nodes.Service.RemoveRegion, in); err != nil {
		return nodes.Misasked(err)
	}
	if s.JSON {
		return s.PrintJSON(map[string]any{"name": c.Name, "removed": true})
	}
	s.Printf("region %s is removed, and its hits stop counting here\n", c.Name)
	s.Note("run this in each other region too; if %s goes on running, remove its peers there", c.Name)
	return nil
}
