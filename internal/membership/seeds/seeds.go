// Package seeds reads the entries of --join, and resolves them to addresses. A seed has one of three forms:
//
//	HOST:PORT   every address that the name has, as those of a headless service
//	srv:NAME    hosts and ports of the name's SRV records
//	file:PATH   a seed of the first two kinds in each line; # begins a comment
//
// The package keeps no state, so its functions are safe for concurrent use.
package seeds

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"time"
)

const (
	srvSeed  = "srv:"
	fileSeed = "file:"
)

// maxSeedFile is how much of a file of seeds is read, in bytes.
const maxSeedFile = 1 << 20

// lookupTimeout bounds the lookup of one name.
const lookupTimeout = 2 * time.Second

// Validate returns why a text is no seed, nil if it is one.
func Validate(seed string) error {
	if name, ok := strings.CutPrefix(seed, srvSeed); ok {
		if name == "" || strings.Contains(name, ":") {
			return fmt.Errorf("%q is not srv:NAME, where NAME has SRV records and no port", seed)
		}
		return nil
	}
	if path, ok := strings.CutPrefix(seed, fileSeed); ok {
		if path == "" {
			return fmt.Errorf("%q names no file", seed)
		}
		return nil
	}
	if _, _, err := net.SplitHostPort(seed); err != nil {
		return fmt.Errorf("%q is not host:port of a member's gossip address, srv:NAME or file:PATH: %w", seed, err)
	}
	return nil
}

// Lookup resolves a seed to IP addresses and ports.
func Lookup(ctx context.Context, resolver *net.Resolver, seed string) ([]string, error) {
	if path, ok := strings.CutPrefix(seed, fileSeed); ok {
		return lookupFile(ctx, resolver, path)
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	name, ok := strings.CutPrefix(seed, srvSeed)
	if !ok {
		return lookupHost(ctx, resolver, seed)
	}
	_, records, err := resolver.LookupSRV(ctx, "", "", name)
	if err != nil {
		return nil, fmt.Errorf("seed %q: %w", seed, err)
	}
	var addrs []string
	var errs []error
	for _, r := range records {
		found, err := lookupHost(ctx, resolver, net.JoinHostPort(strings.TrimSuffix(r.Target, "."), strconv.Itoa(int(r.Port))))
		addrs, errs = append(addrs, found...), append(errs, err)
	}
	return addrs, errors.Join(errs...)
}

// lookupHost returns all addresses of host:port.
func lookupHost(ctx context.Context, resolver *net.Resolver, seed string) ([]string, error) {
	host, portName, err := net.SplitHostPort(seed)
	if err != nil {
		return nil, fmt.Errorf("seed %q: %w", seed, err)
	}
	port, err := resolver.LookupPort(ctx, "tcp", portName)
	if err != nil {
		return nil, fmt.Errorf("seed %q: %w", seed, err)
	}
	ips := []net.IP{net.ParseIP(host)}
	if ips[0] == nil {
		if ips, err = resolver.LookupIP(ctx, "ip", host); err != nil {
			return nil, fmt.Errorf("seed %q: %w", seed, err)
		}
	}
	var addrs []string
	for _, ip := range ips {
		addrs = append(addrs, net.JoinHostPort(ip.String(), strconv.Itoa(port)))
	}
	return addrs, nil
}

// lookupFile returns the addresses of the seeds in a file. Those that can be looked up are
// returned beside the error of the others.
func lookupFile(ctx context.Context, resolver *net.Resolver, path string) ([]string, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("seeds of a file: %w", err)
	}
	defer func() { _ = file.Close() }() // it was only read
	var addrs []string
	var errs []error
	lines := bufio.NewScanner(io.LimitReader(file, maxSeedFile))
	for number := 1; lines.Scan(); number++ {
		line, _, _ := strings.Cut(lines.Text(), "#")
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		err := Validate(line)
		if strings.HasPrefix(line, fileSeed) {
			err = errors.New("a file of seeds names no other")
		}
		var found []string
		if err == nil {
			found, err = Lookup(ctx, resolver, line)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s:%d: %w", path, number, err))
		}
		addrs = append(addrs, found...)
	}
	if err := lines.Err(); err != nil {
		errs = append(errs, fmt.Errorf("%s: %w", path, err))
	}
	return addrs, errors.Join(errs...)
}
