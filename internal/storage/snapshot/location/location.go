// Package location reads where snapshots are kept, as settings and commands name it, and opens
// the store there.
//
//	file:DIR
//	redis://[USER[:PASSWORD]@]HOST:PORT[,HOST:PORT…][/DB][?prefix=weir&master=NAME&sentinel_auth=true&cluster=true]
//	redis://…[&sentinel_password_file=FILE]
//	rediss://…[&ca=FILE][&cert=FILE&key=FILE]
//
// valkey:// and valkeys:// mean the same as redis:// and rediss://.
package location

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"

	"github.com/weir-io/weir/internal/file/pemfile"
	"github.com/weir-io/weir/internal/file/smallfile"
	"github.com/weir-io/weir/internal/storage/snapshot"
	"github.com/weir-io/weir/internal/storage/snapshot/file"
	"github.com/weir-io/weir/internal/storage/snapshot/redis"
)

// A Location is a place for snapshots. The zero Location is none.
type Location struct {
	text  string // without its password
	dir   string
	redis redis.Config
}

// usage is what every error ends with.
const usage = "give file:DIR or redis://HOST:PORT/DB"

// Parse reads a location. Empty text is the zero Location.
func Parse(text string) (Location, error) {
	scheme, rest, _ := strings.Cut(text, ":")
	switch scheme = strings.ToLower(scheme); {
	case text == "":
		return Location{}, nil
	case scheme == "file":
		dir := rest
		if after, ok := strings.CutPrefix(rest, "//"); ok {
			if dir = after; !strings.HasPrefix(after, "/") {
				return Location{}, fmt.Errorf("%q names a host: give file:DIR with one slash or three", redacted(text))
			}
		}
		if dir == "" {
			return Location{}, fmt.Errorf("%q names no directory: give file:DIR", text)
		}
		return Location{text: "file:" + dir, dir: dir}, nil
	case scheme == "redis" || scheme == "rediss" || scheme == "valkey" || scheme == "valkeys":
		scheme = strings.Replace(scheme, "valkey", "redis", 1)
		cfg, err := parseRedis(rest)
		if err != nil {
			return Location{}, fmt.Errorf("%s://…: %w: %s", scheme, err, usage) // without a password that the text may have
		}
		if cfg.TLS = scheme == "rediss"; !cfg.TLS && (cfg.RootCAs != nil || cfg.CertFile != "") {
			return Location{}, fmt.Errorf("redis://…: ca, cert and key are for TLS: give rediss://")
		}
		return Location{text: fmt.Sprintf("%s://%s/%d?prefix=%s", scheme, strings.Join(cfg.Addrs, ","), cfg.DB, url.QueryEscape(cfg.Prefix)), redis: *cfg}, nil
	}
	return Location{}, fmt.Errorf("%.100q is no place for snapshots: %s", redacted(text), usage)
}

// redacted returns text without the parts that may be a password: all before an @, and a query.
func redacted(text string) string {
	if at := strings.LastIndexByte(text, '@'); at >= 0 {
		text = "…" + text[at:]
	}
	text, _, _ = strings.Cut(text, "?")
	return text
}

// parseRedis reads what follows the scheme.
func parseRedis(rest string) (*redis.Config, error) {
	rest, ok := strings.CutPrefix(rest, "//")
	if !ok {
		return nil, fmt.Errorf("two slashes must follow")
	}
	end := strings.IndexAny(rest, "/?")
	if end < 0 {
		end = len(rest)
	}
	authority, rest := rest[:end], rest[end:]
	path, query, _ := strings.Cut(rest, "?")
	if name, _, _ := strings.Cut(query, "="); strings.Contains(path+name, "@") || strings.Contains(query, "@") && endsInPassword(authority) {
		return nil, fmt.Errorf("write / in a password as %%2F and ? as %%3F") // other errors would quote a part of it
	}
	user, hosts := "", authority
	if at := strings.LastIndexByte(authority, '@'); at >= 0 {
		user, hosts = authority[:at+1], authority[at+1:]
	}
	u, err := url.Parse("redis://" + user + "host" + rest) // one host: package url knows no lists
	if err != nil {
		return nil, fmt.Errorf("it is no URL")
	}
	cfg := &redis.Config{Username: u.User.Username(), Prefix: "weir"}
	cfg.Password, _ = u.User.Password()
	for host := range strings.SplitSeq(hosts, ",") {
		if _, _, err := net.SplitHostPort(host); err != nil {
			host = net.JoinHostPort(strings.Trim(host, "[]"), "6379")
		}
		if strings.HasPrefix(host, ":") {
			return nil, fmt.Errorf("a host is missing")
		}
		cfg.Addrs = append(cfg.Addrs, host)
	}
	if db := strings.Trim(u.Path, "/"); db != "" {
		if cfg.DB, err = strconv.Atoi(db); err != nil || cfg.DB < 0 {
			return nil, fmt.Errorf("database %q is no number", db)
		}
	}
	if err := setParameters(cfg, u.Query()); err != nil {
		return nil, err
	}
	return cfg, nil
}

// endsInPassword reports whether something else than a port follows the last colon of an authority.
func endsInPassword(authority string) bool {
	_, port, err := net.SplitHostPort(authority[strings.LastIndexAny(authority, "@,")+1:])
	if err != nil {
		return false
	}
	_, err = strconv.ParseUint(port, 10, 16)
	return err != nil
}

// setParameters puts the parameters of an address into cfg, and checks that they fit together.
func setParameters(cfg *redis.Config, query url.Values) (err error) {
	for name, values := range query {
		value := values[len(values)-1]
		switch name {
		case "prefix":
			cfg.Prefix = value
		case "master":
			cfg.MasterName = value
		case "sentinel_auth":
			if cfg.SentinelAuth, err = strconv.ParseBool(value); err != nil {
				return fmt.Errorf("sentinel_auth=%s is neither true nor false", value)
			}
		case "ca":
			if cfg.RootCAs, err = readCertificates(value); err != nil {
				return fmt.Errorf("ca: %w", err)
			}
		case "cert":
			cfg.CertFile = value
		case "key":
			cfg.KeyFile = value
		case "sentinel_password_file":
			text, err := smallfile.Read(value)
			if err != nil {
				return fmt.Errorf("sentinel_password_file: %w", err)
			}
			cfg.SentinelPassword = strings.TrimRight(string(text), "\r\n")
		case "cluster":
			if cfg.Cluster, err = strconv.ParseBool(value); err != nil {
				return fmt.Errorf("cluster=%s is neither true nor false", value)
			}
		default:
			return fmt.Errorf("unknown parameter %q: there are prefix, master, sentinel_auth, "+
				"sentinel_password_file, cluster, ca, cert and key", name)
		}
	}
	switch {
	case cfg.Prefix == "":
		return fmt.Errorf("the prefix is empty")
	case len(cfg.Addrs) > 1 && cfg.MasterName == "" && !cfg.Cluster:
		return fmt.Errorf("several hosts need master=NAME, if they are sentinels, or cluster=true")
	case cfg.Cluster && cfg.DB != 0:
		return fmt.Errorf("a Redis cluster has database 0 only")
	case cfg.SentinelPassword != "" && (cfg.MasterName == "" || cfg.SentinelAuth):
		return errors.New("sentinel_password_file needs master=NAME, and excludes sentinel_auth")
	case (cfg.CertFile == "") != (cfg.KeyFile == ""):
		return errors.New("a client certificate needs both cert and key")
	case cfg.CertFile != "":
		if _, err := pemfile.LoadPair(cfg.CertFile, cfg.KeyFile); err != nil {
			return fmt.Errorf("cert and key: %w", err)
		}
	}
	return nil
}

// readCertificates reads a PEM file.
func readCertificates(path string) (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	return pool, pemfile.LoadRoots(pool, path)
}

// String returns the location without its password.
func (l Location) String() string { return l.text }

// SetPasswordFile names the file that has the password of a Redis server. It returns an error if the
// file cannot be read now.
func (l *Location) SetPasswordFile(path string) error {
	l.redis.PasswordFile = path
	_, err := smallfile.Read(path)
	return err
}

// Open returns the store at the location, nil for the zero Location. It connects to nothing
// yet.
func (l Location) Open() snapshot.Store {
	switch {
	case l.text == "":
		return nil
	case l.dir != "":
		return file.Open(l.dir)
	}
	return redis.Open(l.redis)
}
