package usertoken

import (
	"strings"
	"sync"
)

// maxCached bounds the sum of the lengths of the remembered tokens, in bytes. Their claims come on top.
const maxCached = 16 << 20

// A verified is what is remembered of a valid token.
type verified struct {
	claims  Claims
	expires int64  // nanoseconds since the Unix epoch
	keys    uint64 // the version of the keys that verified it
}

// A cache holds valid tokens alone, so forged ones cannot evict any. The zero cache is empty.
type cache struct {
	mu     sync.RWMutex
	tokens map[string]verified // guarded by mu
	bytes  int                 // guarded by mu: of the keys of tokens
}

func (c *cache) get(token string) (verified, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	v, ok := c.tokens[token]
	return v, ok
}

// put remembers a token. A full cache drops the expired ones, and then any others until a tenth of it is free.
func (c *cache) put(token string, v verified, now int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.tokens == nil {
		c.tokens = map[string]verified{}
	}
	c.drop(token)
	if c.bytes+len(token) > maxCached {
		for old, known := range c.tokens {
			if now >= known.expires {
				c.drop(old)
			}
		}
		for old := range c.tokens {
			if c.bytes <= maxCached-maxCached/10 {
				break
			}
			c.drop(old)
		}
	}
	c.tokens[strings.Clone(token)] = v
	c.bytes += len(token)
}

// drop forgets a token, if it is there. The caller holds mu.
func (c *cache) drop(token string) {
	if _, ok := c.tokens[token]; ok {
		delete(c.tokens, token)
		c.bytes -= len(token)
	}
}
