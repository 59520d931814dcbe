#include "textflag.h"

// func prefetch(word unsafe.Pointer)
TEXT ·prefetch(SB), NOSPLIT, $0-8
	MOVQ word+0(FP), AX
	BYTE $0x0f; BYTE $0x0d; BYTE $0x08 // PREFETCHW (AX), for which Go's assembler has no name
	RET

// func prefetchShared(word unsafe.Pointer)
TEXT ·prefetchShared(SB), NOSPLIT, $0-8
	MOVQ word+0(FP), AX
	PREFETCHT0 (AX)
	RET
