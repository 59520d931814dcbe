package testenv

import (
	"cmp"
	"flag"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// seedVariable has the seed of all random cases, or 0 for new ones. Package rapid reads it too.
const seedVariable = "RAPID_SEED"

// fixSeed makes 1 the default seed. Package rapid may be initialized before or after this one, so it sets both the flag
// and the variable.
func fixSeed() error {
	seed := cmp.Or(os.Getenv(seedVariable), "1")
	if f := flag.Lookup("rapid.seed"); f != nil {
		if err := f.Value.Set(seed); err != nil {
			return err
		}
	}
	return os.Setenv(seedVariable, seed)
}

// Rand returns a generator for the cases of a test, and logs its seed. It draws the same numbers in every run, unless
// RAPID_SEED has another seed, or 0 for a new one.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	seed, err := strconv.ParseUint(os.Getenv(seedVariable), 0, 64)
	if err != nil {
		t.Fatalf("%s: %v: give a seed, or 0 for a new one", seedVariable, err)
	}
	if seed == 0 {
		seed = rand.Uint64()
	}
	t.Logf("%s=%d draws the same cases", seedVariable, seed)
	return rand.New(rand.NewPCG(seed, 0))
}
