// Package clustersecret draws the secrets of new clusters. A secret decides which node owns a key, so a test that is to
// meet the same case in every run replaces its source.
package clustersecret

import (
	"crypto/rand"
	"io"
	"sync"
)

var (
	mu sync.Mutex
	// source is guarded by mu, also while it is read.
	source = rand.Reader
)

// Draw fills a secret from crypto/rand, unless a test has called [Replace]. It is safe for concurrent use.
func Draw(secret []byte) error {
	mu.Lock()
	defer mu.Unlock()
	_, err := io.ReadFull(source, secret)
	return err
}

// Replace makes the whole process draw from r until restore is called. Only tests call it.
func Replace(r io.Reader) (restore func()) {
	mu.Lock()
	defer mu.Unlock()
	source = r
	return func() { Replace(rand.Reader) }
}
