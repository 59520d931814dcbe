package slots

import "unsafe"

// prefetch asks for the cache line of a word, in order to write it. A load would leave the line shared with
// other processors, and the write would wait for them: that cost a tenth of the throughput among a million keys.
//
//go:noescape
func prefetch(word unsafe.Pointer)

// prefetchShared asks for the cache line of a word, in order to read it.
//
//go:noescape
func prefetchShared(word unsafe.Pointer)

// Prefetch asks for the cache lines of a value that a lock guards, in order to write them. It needs no lock.
func Prefetch[T any](v *T) {
	for at := uintptr(0); at < unsafe.Sizeof(*v); at += slotBytes {
		prefetch(unsafe.Add(unsafe.Pointer(v), at))
	}
}
