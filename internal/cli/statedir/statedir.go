// Package statedir chooses the data directory of a single node or proxy whose user has named none.
//
// Each service has its own folder, which is named for its command, its port and its file of policies. The package creates nothing.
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
	Command string
	// Addr is the address for clients: HOST:PORT or unix:PATH.
	Addr string
	// Policies is the file or folder of policies, or "".
	Policies string
}

// Root returns weir's folder in the user's state directory.
func Root() (string, error) {
	if dir := os.Getenv("XDG_STATE_HOME"); filepath.IsAbs(dir) {
		return filepath.Join(dir, "weir"), nil
	}
	if dir := os.Getenv("LocalAppData"); runtime.GOOS == "windows" && dir != "" {
		return filepath.Join(dir, "weir"), nil
	}
	home, err := os.UserHomeDir()
	switch {
	case err != nil:
		return "", err
	case runtime.GOOS == "darwin":
		return filepath.Join(home, "Library", "Application Support", "weir"), nil
	}
	return filepath.Join(home, ".local", "state", "weir"), nil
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

// Folder returns the service's folder in root, such as serve-7070 or proxy-8000-5f3a9c0e1b2d.
func (s Service) Folder(root string) string {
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

// Others returns the existing folders in root of the same command and port, but of another host or file of policies.
func (s Service) Others(root string) (folders []string) {
	entries, _ := os.ReadDir(root) // it may not exist yet
	for _, e := range entries {
		folder := filepath.Join(root, e.Name())
		if strings.HasPrefix(e.Name()+"-", s.stem()+"-") && folder != s.Folder(root) {
			folders = append(folders, folder)
		}
	}
	return folders
}

// absolute follows no links, so a path through a link to the current release stays the same.
func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil && path != "" {
		return abs
	}
	return path
}
