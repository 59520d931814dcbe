package bubble

import (
	"crypto/sha256"
	"math/rand/v2"
	"os"

	"github.com/weir-io/weir/internal/security/clustersecret"
	"github.com/weir-io/weir/internal/test/memnet"
)

// seed derives the losses of a network and the secrets of new clusters from a test's name and from RAPID_SEED, which
// package testenv sets. Without that variable, or with the seed 0, they are random.
func seed(test string, network *memnet.Network) (restore func()) {
	given := os.Getenv("RAPID_SEED")
	if given == "" || given == "0" {
		network.Seed(rand.Uint64())
		return func() {}
	}
	source := rand.NewChaCha8(sha256.Sum256([]byte(given + " " + test)))
	network.Seed(source.Uint64())
	return clustersecret.Replace(source)
}
