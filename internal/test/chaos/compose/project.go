package compose

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"

	"go.yaml.in/yaml/v4"

	"github.com/weir-io/weir/internal/test/chaos/rig"
)

// subnetBits is the prefix length of each of the two networks.
const subnetBits = 25

// writeProject writes the compose file: a service for each node, since each has addresses of its own.
func writeProject(file, dir string, nodes []*rig.Spec) error {
	type object = map[string]any
	services := object{}
	for _, n := range nodes {
		services[n.ID] = object{
			"image": project(), "container_name": container(n), "command": n.Args, "environment": n.Env,
			"networks":    object{"peers": object{"ipv4_address": n.Peers.String()}, "clients": object{"ipv4_address": n.Clients.String()}},
			"volumes":     []string{dir + ":" + dir},
			"user":        fmt.Sprintf("%d:%d", os.Getuid(), os.Getgid()), // the owner of dir
			"healthcheck": object{"disable": true},                        // the run asks the nodes itself
			"read_only":   true, "cap_drop": []string{"ALL"},
		}
	}
	around := func(a netip.Addr) object {
		return object{"internal": true, "ipam": object{"config": []object{{"subnet": netip.PrefixFrom(a, subnetBits).Masked().String()}}}}
	}
	text, err := yaml.Marshal(object{"services": services, "networks": object{"peers": around(nodes[0].Peers), "clients": around(nodes[0].Clients)}})
	if err != nil {
		return fmt.Errorf("write %s: %w", file, err)
	}
	return os.WriteFile(file, text, 0o600)
}

// buildImage builds the image of a release around the binary of the run.
func buildImage(ctx context.Context, cfg rig.Config) (err error) {
	dir := filepath.Join(cfg.Dir, "image")
	if err := os.MkdirAll(filepath.Join(dir, "data"), 0o755); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	for name, from := range map[string]string{"weir": cfg.Binary, "LICENSE": "LICENSE", "Dockerfile": "Dockerfile"} {
		content, err := os.ReadFile(from)
		if err != nil {
			return fmt.Errorf("build the image, which works in the root of the repository only: %w", err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o755); err != nil {
			return err
		}
	}
	return run(ctx, "docker", "build", "--tag", project(), dir)
}
