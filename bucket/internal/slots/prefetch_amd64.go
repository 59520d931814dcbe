package slots

import "unsafe"

// prefetch asks for the cache line of a word, in order to write it. A load would leave the line shared with
// other processors, and the write would wait for them: that cost a tenth of the throughput among a million keys.
//
//go:noescape
func prefetch(word unsafe.Pointer)
