// Package statedir chooses the data directory of a single node or proxy whose user has named none.
//
// Each service has its own folder. A new one is named for the command, the port and the file of policies. A file in it describes the
// service, so that it finds the folder again after its policies have moved or an address has changed. The package creates no folder.
package statedir

import (
	"crypto/sha256"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/weir-io/weir/internal/base/listen"
	"github.com/weir-io/weir/internal/base/loopback"
)

// A Service has what tells one service on a machine from another.
type Service struct {
	// Command is serve or proxy.
	Command string `json:"command"`
	// Addr is the address for clients: HOST:PORT or unix:PATH.
	Addr string `json:"addr"`
	// Policies is the file or folder of policies, or "".
	Policies string `json:"policies,omitempty"`
	// Upstream is the service behind a proxy.
	Upstream string `json:"upstream,omitempty"`
	// Domains has the domain of a proxy, or those of a node's policy files.
	Domains []string `json:"domains,omitempty"`
}

// Roots returns weir's folders in the state directories. New data goes to the first. In a unit of systemd with a state directory,
// the second is that of the user, which release v0.11.0 has used.
func Roots() (roots []string, err error) {
	if dir := os.Getenv("XDG_STATE_HOME"); filepath.IsAbs(dir) {
		return []string{filepath.Join(dir, "weir")}, nil
	}
	if dir, _, _ := strings.Cut(os.Getenv("STATE_DIRECTORY"), ":"); filepath.IsAbs(dir) {
		roots = []string{filepath.Join(dir, "weir")}
	}
	dir, err := userDir()
	switch {
	case err == nil:
		return append(roots, filepath.Join(dir, "weir")), nil
	case roots == nil:
		return nil, err
	}
	return roots, nil
}

// userDir returns the system's default for the user's state directory.
func userDir() (string, error) {
	if dir := os.Getenv("LocalAppData"); runtime.GOOS == "windows" && dir != "" {
		return dir, nil
	}
	home, err := os.UserHomeDir()
	if runtime.GOOS == "darwin" {
		return filepath.Join(home, "Library", "Application Support"), err
	}
	return filepath.Join(home, ".local", "state"), err
}

// IsTemporary reports whether the service listens on a port that the system chooses. It then has no folder.
func (s Service) IsTemporary() bool {
	_, port := s.split()
	return strings.Trim(port, "0") == ""
}

// split returns the port, and the socket's path or a host that other services do not share. It treats localhost and all
// addresses as one host, so a service keeps its folder when it is opened to the network.
func (s Service) split() (host, port string) {
	if path, isSocket := listen.Socket(s.Addr); isSocket {
		return absolute(path), "unix"
	}
	host, port, _ = net.SplitHostPort(s.Addr) // the listener reports an invalid address
	ip, _ := netip.ParseAddr(host)
	isLocalhost := loopback.Host(host) && (!ip.Is4() || host == "127.0.0.1") // a second service may have 127.0.0.2
	if isLocalhost || ip.IsUnspecified() {
		host = ""
	}
	return host, port
}

// named returns the folder in root that is named for the service, such as serve-7070 or proxy-8000-5f3a9c0e1b2d.
func (s Service) named(root string) string {
	host, _ := s.split()
	name := s.stem()
	if host != "" || s.Policies != "" {
		sum := sha256.Sum256([]byte(host + "\n" + absolute(s.Policies)))
		name += fmt.Sprintf("-%x", sum[:6])
	}
	return filepath.Join(root, name)
}

func (s Service) stem() string {
	_, port := s.split()
	return s.Command + "-" + filepath.Base(port)
}

// absolute follows no links, so a path through a link to the current release stays the same.
func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil && path != "" {
		return abs
	}
	return path
}
