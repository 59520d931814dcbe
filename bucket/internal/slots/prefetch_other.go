//go:build !amd64

package slots

import (
	"sync/atomic"
	"unsafe"
)

// prefetch brings the cache line of a word into the cache. The word has 32 bits or more, and is written atomically.
func prefetch(word unsafe.Pointer) { atomic.LoadUint32((*uint32)(word)) }

func prefetchShared(word unsafe.Pointer) { prefetch(word) }

// Prefetch does nothing here, since a load would need the lock that guards the value.
func Prefetch[T any](*T) {}
