package recordcmd

import "github.com/weir-io/weir/cmd/weir/internal/console"

// secretFlags are those of the commands that print records.
type secretFlags struct {
	WithSecrets bool `help:"Print ids and values that are credentials, such as API keys, in place of their hashes. An export for another cluster needs that."`
}

// noteHashes tells the user of an export that it has hashes, if so.
func noteHashes(s *console.Streams, hashed bool) {
	if hashed {
		s.Note("secrets are printed as hashes, which only this cluster can match: for a whole export, add --with-secrets")
	}
}
