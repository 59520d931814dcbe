package limiter

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/security/auth"
)

// A permit is a version (1 byte), the key's hash (16), the limit's hash (16), the receipt (8), a hash of its request's
// domain, since the name would not fit into 64 bytes, and the MAC.
const (
	permitVersion = 2

	permitDomainAt   = 1 + 16 + 16 + 8
	permitDomainSize = 7
	permitSize       = permitDomainAt + permitDomainSize + macSize
)

func countsPermits(l *policy.CompiledLimit) bool { return l.Rule.Limit.Algorithm == bucket.Concurrency }

// HasPermit reports whether the charge took permits of a concurrency limit that can be
// given back.
func (s *LimitStatus) HasPermit() bool {
	return s.Receipt != 0 && s.Limit.Rule.Limit.Algorithm == bucket.Concurrency
}

// AppendPermit appends what names the permits the charge took: opaque to clients, at
// most 64 bytes.
func (s *LimitStatus) AppendPermit(dst []byte) []byte {
	first := len(dst)
	dst = append(dst, permitVersion)
	for _, half := range [...]uint64{s.Hash.Hi, s.Hash.Lo, s.Limit.Rule.Hash.Hi, s.Limit.Rule.Hash.Lo, uint64(s.Receipt)} {
		dst = binary.BigEndian.AppendUint64(dst, half)
	}
	domain := s.issuer.domainHash()
	return s.issuer.sign(append(dst, domain[:permitDomainSize]...), first)
}

// signPermits gives the limits of the verdicts what they need to sign their permits.
func (b *Batch) signPermits(snapshot *policy.Snapshot) {
	for i := range b.Verdicts {
		v := &b.Verdicts[i]
		v.issuer.snapshot, v.issuer.request = snapshot, &b.Requests[i]
		for j := range v.Limits {
			v.Limits[j].issuer = &v.issuer
		}
	}
}

// parsePermit reads what AppendPermit wrote. It reports false for a permit that was edited.
func parsePermit(p []byte, snapshot *policy.Snapshot) (charge.Permit, bool) {
	if len(p) != permitSize || p[0] != permitVersion || !authentic(p, snapshot) {
		return charge.Permit{}, false
	}
	at := func(i int) uint64 { return binary.BigEndian.Uint64(p[1+8*i:]) }
	return charge.Permit{
		Hash:    bucket.Hash{Hi: at(0), Lo: at(1)},
		Limit:   bucket.Hash{Hi: at(2), Lo: at(3)},
		Receipt: bucket.Receipt(at(4)),
	}, true
}

// Release gives permits back and returns how many were held; the rest had expired or
// were released before. The error is an *Error.
func (l *Limiter) Release(ctx context.Context, permits [][]byte) (int, error) {
	if len(permits) > bounds.MaxItems {
		return 0, &Error{Code: InvalidArgument, Field: "permits", Message: fmt.Sprintf("%d permits are too many: send at most %d at once", len(permits), bounds.MaxItems)}
	}
	held, bad := l.readPermits(ctx, permits)
	if bad != nil {
		return 0, bad
	}
	if len(held) == 0 {
		return 0, nil
	}
	ctx, cancel := l.withTimeout(ctx)
	defer cancel()
	n, err := l.keys.Release(ctx, held)
	if err != nil {
		return n, unreached("release permits", err)
	}
	return n, nil
}

// readPermits parses permits that the caller may release or renew.
func (l *Limiter) readPermits(ctx context.Context, permits [][]byte) ([]charge.Permit, *Error) {
	held, snapshot := make([]charge.Permit, len(permits)), l.policies()
	for i, p := range permits {
		var ok bool
		if held[i], ok = parsePermit(p, snapshot); !ok {
			return nil, &Error{Code: InvalidArgument, Field: fmt.Sprintf("permits[%d]", i), Message: "is not a permit of this cluster: send back the bytes of a verdict's permit field as they came"}
		}
		if !ownsPermit(auth.CallerOf(ctx), p, snapshot) {
			return nil, errOutOfScope
		}
	}
	return held, nil
}
