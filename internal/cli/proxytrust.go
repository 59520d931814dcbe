package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"time"

	"github.com/alecthomas/kong"
	"google.golang.org/grpc"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/base/listen"
	"github.com/weir-io/weir/internal/base/loopback"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/settings"
	"github.com/weir-io/weir/internal/policy/document"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// listsTimeout bounds reading the lists of the proxy's own node.
const listsTimeout = time.Minute

// chooseTrust sets the default of --trusted-proxies. Beyond loopback, a load balancer cannot be told from a client that
// forges X-Forwarded-For. Without the flag, such a proxy runs only if it can see that nothing uses the address.
func (c *proxyCmd) chooseTrust(parsed *kong.Context) error {
	_, isSocket := listen.Socket(c.Listen)
	host, _, err := net.SplitHostPort(c.Listen)
	switch {
	case settings.IsGiven(parsed, "trusted-proxies"):
	case isSocket || loopback.Host(host):
		c.TrustedProxies = httpattr.Loopback
	case err == nil && c.Edge.PublicCert == "": // the listener reports a malformed address
		c.noAddress = fmt.Sprintf("at --listen %s the proxy cannot tell a load balancer from a client: "+
			"give --trusted-proxies with the load balancer's network, such as 10.0.0.0/24, or --trusted-proxies= if clients connect directly", c.Listen)
	}
	switch {
	case c.ProxyProtocol && len(c.TrustedProxies) == 0:
		return console.Usage("--proxy-protocol: only trusted proxies may send that header: give --trusted-proxies with the load balancer's network")
	case c.noAddress != "" && c.Node.Policies == "":
		return console.Usage("the cluster's policies and lists may use client_ip, but %s", c.noAddress)
	}
	return nil
}

// checkLists refuses a list of the proxy's own node that acts on addresses which the proxy does not know.
func (c *proxyCmd) checkLists(ctx context.Context, own grpc.ClientConnInterface) error {
	if c.noAddress == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, listsTimeout)
	defer cancel()
	for in := (&weirv1.GetRecordsRequest{InParts: true}); ; {
		page, err := weirv1.NewAdminClient(own).GetLists(ctx, in)
		if err != nil {
			return fmt.Errorf("read the lists: %w: they may use client_ip, but %s", err, c.noAddress)
		}
		for _, raw := range page.GetRecords() {
			var list struct{ Domain, Name, Attribute, Action string }
			if err := json.Unmarshal(raw, &list); err != nil {
				return fmt.Errorf("read the lists: %w", err)
			}
			acts := (list.Action == "allow" || list.Action == "block") && (list.Domain == c.Domain || list.Domain == document.Global)
			if acts && reserved.ByAddress(list.Attribute) {
				return console.Usage("the list %s uses %s, but %s", list.Name, list.Attribute, c.noAddress)
			}
		}
		in.Cursor = page.GetNext()
		if in.GetCursor() == "" {
			return nil
		}
	}
}
