package certcmd

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/security/keyring"
)

type keyCmd struct {
	File string `arg:"" help:"File to write."`
}

// Help returns the text of --help.
func (*keyCmd) Help() string {
	return `Writes a file with one random key, for --data-key or --gossip-keys. It does not overwrite an existing key file.

Example:

  weir cert key data.key`
}

// Run makes the file.
func (c *keyCmd) Run(s *console.Streams) error {
	err := atomicfile.Create(c.File, keyring.Text(keyring.New()), 0o600)
	kept := errors.Is(err, fs.ErrExist)
	if kept {
		_, err = keyring.Read(c.File)
	}
	switch {
	case err != nil:
		return err
	case s.JSON:
		return s.PrintJSON(map[string]any{"file": c.File, "kept": kept})
	case kept:
		s.Printf("%s has keys already, and is kept\n", c.File)
	default:
		s.Printf("%s has a new key\n", c.File)
	}
	return nil
}

// copyForNode puts all that a node needs into out. Gossip keys that are there stay, since they may have been rotated.
func copyForNode(ca *certs.Authority, files certs.Files, out string) (certs.Files, error) {
	files, err := ca.CopyTo(out, files)
	if err != nil {
		return files, fmt.Errorf("--out: %w", err)
	}
	own := filepath.Join(out, "gossip.keys")
	if _, err := keyring.Read(own); !errors.Is(err, fs.ErrNotExist) {
		return files, err
	}
	keys, err := keyring.Read(filepath.Join(filepath.Dir(ca.Files.Cert), "gossip.keys"))
	if err != nil {
		return files, fmt.Errorf("%w: copy a member's gossip.keys there", err)
	}
	return files, atomicfile.Create(own, keyring.Text(keys...), 0o600)
}
