//go:build !amd64

package slots

import (
	"sync/atomic"
	"unsafe"
)

// prefetch brings the cache line of a word into the cache. The word has 32 bits or more, and is written atomically.
func prefetch(word unsafe.Pointer) { atomic.LoadUint32((*uint32)(word)) }
