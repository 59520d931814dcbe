package bubble

import (
	"crypto/sha256"
	"math/rand/v2"
	"os"

	"github.com/weir-io/weir/internal/base/clustersecret"
)

// seedSecrets derives the secrets of new clusters from a test's name and from RAPID_SEED, which package testenv sets.
// Without a seed, or with the seed 0, they stay random.
func seedSecrets(test string) (restore func()) {
	seed := os.Getenv("RAPID_SEED")
	if seed == "" || seed == "0" {
		return func() {}
	}
	return clustersecret.Replace(rand.NewChaCha8(sha256.Sum256([]byte(seed + " " + test))))
}
