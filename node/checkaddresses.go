package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/internal/base/listen"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/storage/dirfiles"
	"github.com/weir-io/weir/ring"
)

// maxSocketPath is the length in bytes of the longest path of a Unix socket on Linux.
const maxSocketPath = 107

// checkListeners reports the addresses that cannot be bound on this machine, or that two listeners share. It binds none.
func (c *Config) checkListeners() error {
	var errs []error
	var earlier []listener
	for _, l := range append(c.listeners(), listener{"region-addr", c.RegionAddr}, listener{"debug-addr", c.DebugAddr}) {
		if l.addr == "" {
			continue
		}
		if err := c.checkBindable(l.addr); err != nil {
			errs = append(errs, taken(l.flag, l.addr, err))
		}
		if i := slices.IndexFunc(earlier, func(other listener) bool { return overlap(l.addr, other.addr) }); i >= 0 {
			errs = append(errs, fmt.Errorf("--%s: %s is also the address of --%s: give another port", l.flag, l.addr, earlier[i].flag))
		}
		earlier = append(earlier, l)
	}
	return errors.Join(errs...)
}

func (c *Config) checkBindable(addr string) error {
	if path, isSocket := listen.Socket(addr); isSocket {
		return c.checkSocket(path)
	}
	at, err := net.ResolveTCPAddr("tcp", addr)
	if err != nil || bindsAll(at) || at.IP.IsLoopback() || bindsForeign(at.IP) {
		return err
	}
	own, err := netstack.InterfaceAddrs()
	if err != nil {
		return err
	}
	for _, a := range own {
		if network, ok := a.(*net.IPNet); ok && network.IP.Equal(at.IP) {
			return nil
		}
	}
	return fmt.Errorf("%s is not an address of this machine", at.IP)
}

// bindsForeign reports whether Linux is set to bind addresses that the machine lacks, such as a floating one.
func bindsForeign(ip net.IP) bool {
	if netstack.Replaced() {
		return false
	}
	family := "ipv6"
	if ip.To4() != nil {
		family = "ipv4"
	}
	setting, _ := os.ReadFile("/proc/sys/net/" + family + "/ip_nonlocal_bind") // other systems have no such file
	return strings.TrimSpace(string(setting)) == "1"
}

func (c *Config) checkSocket(path string) error {
	if len(path) > maxSocketPath {
		return fmt.Errorf("the path has %d bytes: give at most %d", len(path), maxSocketPath)
	}
	if path[0] == '@' { // an abstract socket has no file
		return nil
	}
	if info, err := os.Stat(path); err == nil && info.Mode()&fs.ModeSocket == 0 {
		return errors.New("a file that is no socket has that name")
	}
	return c.checkFolderOf(path)
}

// checkFolderOf returns why a node cannot create a file. It creates no folder for that, except its data directory.
func (c *Config) checkFolderOf(file string) error {
	folder := filepath.Dir(file)
	if c.DataDir != "" && folder == filepath.Clean(c.DataDir) {
		return nil
	}
	if _, err := os.Stat(folder); err != nil {
		return fmt.Errorf("there is no folder %s: create it, or give another file", folder)
	}
	return dirfiles.CheckCreatable(folder)
}

func bindsAll(at *net.TCPAddr) bool { return at.IP == nil || at.IP.IsUnspecified() }

// overlap reports whether only one of two addresses can be bound at a time.
func overlap(a, b string) bool {
	if _, isSocket := listen.Socket(a); isSocket {
		return a == b
	}
	first, errFirst := net.ResolveTCPAddr("tcp", a)
	second, errSecond := net.ResolveTCPAddr("tcp", b)
	if errFirst != nil || errSecond != nil || first.Port == 0 || first.Port != second.Port {
		return false
	}
	return bindsAll(first) || bindsAll(second) || first.IP.Equal(second.IP)
}

// checkAdvertised returns why the node could not tell others where it is.
func (n *instance) checkAdvertised(ctx context.Context, id string) error {
	c := &n.cfg
	bound := func(addr string) string {
		at, err := net.ResolveTCPAddr("tcp", addr)
		if _, isSocket := listen.Socket(addr); isSocket || addr == "" || err != nil {
			return addr
		}
		if at.IP == nil {
			at.IP = net.IPv4zero
		}
		return at.String()
	}
	n.addr = Addresses{Peer: bound(c.PeerAddr), GRPC: bound(c.GRPCAddr), HTTP: bound(c.HTTPAddr)}
	self := ring.Member{ID: id, Boot: 1, Zone: c.Zone}
	if err := n.advertise(ctx, &self); err != nil {
		return err
	}
	if c.Advertise != "" {
		if _, err := net.DefaultResolver.LookupIP(ctx, "ip", c.Advertise); err != nil {
			return fmt.Errorf("--advertise: look up %q: %w", c.Advertise, err)
		}
	}
	return nodeinfo.Validate(&nodeinfo.Info{Member: self})
}
