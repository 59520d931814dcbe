package limiter_test

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/test/errtest"
)

const three = `domain: d
policies:
  - name: a
    key: [k]
    limits:
      - {name: hour, algorithm: fixed_window, rate: 3/1h}
      - {name: pace, algorithm: token_bucket, rate: 50/s}
  - {name: b, key: [job], limits: [{algorithm: concurrency, permits: 3}]}
`

// unsigned returns the reservation of one limit as release 6bfe06e writes it, with any rule.
func unsigned(s *limiter.LimitStatus, rule *bucket.Rule) []byte {
	b := []byte{1}
	for _, n := range []uint64{s.Hash.Hi, s.Hash.Lo, uint64(s.Receipt)} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	numbers := bucket.AppendRule(nil, rule)
	return append(binary.AppendUvarint(binary.AppendUvarint(b, uint64(s.Hits)), uint64(len(numbers))), numbers...)
}

// edits returns a token with each bit flipped in turn, cut at each length above 1, and with a byte more.
func edits(token []byte) [][]byte {
	all := [][]byte{append(slices.Clone(token), 0)}
	for i := range 8 * len(token) {
		edited := slices.Clone(token)
		edited[i/8] ^= 1 << (i % 8)
		all = append(all, edited)
	}
	for n := 2; n < len(token); n++ {
		all = append(all, token[:n])
	}
	return all
}

func TestEditedTokensAreRefused(t *testing.T) {
	w := newWorld(t, three)
	r := request("d", "k", "1")
	r.Reserve = true
	reservation := w.check(t, r).AppendReservation(nil)
	for _, edited := range edits(reservation) {
		if err := w.Settle(t.Context(), edited, 2); !errtest.Contains(err, "not a reservation of this cluster") {
			t.Fatalf("Settle takes %x for %x, or the error is wrong: %v", edited, reservation, err)
		}
	}
	if err := w.Settle(t.Context(), reservation, 2); err != nil {
		t.Error(err)
	}
	permit := w.check(t, request("d", "job", "1")).Limits[0].AppendPermit(nil)
	for _, edited := range edits(permit) {
		if _, err := w.Release(t.Context(), [][]byte{edited}); !errtest.Contains(err, "not a permit of this cluster") {
			t.Fatalf("Release takes %x for %x, or the error is wrong: %v", edited, permit, err)
		}
	}
	if n, err := w.Release(t.Context(), [][]byte{permit}); n != 1 || err != nil {
		t.Errorf("Release = %d, %v, want 1", n, err)
	}
}

func TestUnsignedReservationReplacesNoRule(t *testing.T) {
	w := newWorld(t, three)
	r := request("d", "k", "1")
	r.Reserve = true
	s := &w.check(t, r).Limits[0]
	forged := s.Limit.Rule.With(s.Limit.Rule.Limit)
	forged.Limit.Count, forged.Version, forged.AfreshSince = 1000, 1<<40, 1<<40
	if err := w.Settle(t.Context(), unsigned(s, forged), 2); err != nil {
		t.Fatal(err)
	}
	r.Reserve, r.Peek = false, true
	if got := w.check(t, r).Limits[0].Status; got.Limit != 3 || got.Remaining != 1 {
		t.Errorf("%d of %d are left, want 1 of 3", got.Remaining, got.Limit)
	}
	if err := w.Settle(t.Context(), unsigned(s, s.Limit.Rule), 0); err != nil {
		t.Fatal(err)
	}
	if got := w.check(t, r).Limits[0].Remaining; got != 2 {
		t.Errorf("%d are left after a hit came back, want 2", got)
	}
}

// Release 6bfe06e reads a reservation as a row of charges, and skips unknown fields of their rules.
func TestOlderNodesReadSignedReservations(t *testing.T) {
	w := newWorld(t, three)
	r := request("d", "k", "1")
	r.Reserve = true
	v := w.check(t, r)
	rest := v.AppendReservation(nil)[1:]
	for i := range v.Limits {
		s := &v.Limits[i]
		size, n := binary.Uvarint(rest[25:])
		rule, err := bucket.ReadRule(rest[25+n:][:size])
		if err != nil {
			t.Fatal(err)
		}
		if got, want := unsigned(s, rule), unsigned(s, s.Limit.Rule); !bytes.Equal(got, want) || !bytes.Equal(rest[:25], want[1:26]) {
			t.Errorf("charge %d is read as %x, want %x", i, got, want)
		}
		rest = rest[25+n+int(size):]
	}
	if len(rest) > 0 {
		t.Errorf("%x follows the last charge", rest)
	}
}

func TestPermitsAreUnsignedBesideAnOlderNode(t *testing.T) {
	w := newWorld(t, three)
	protocol := uint32(3)
	w.Limiter = limiter.New(limiter.Config{
		Policies: w.snapshot.Load, Decider: w.local, Keys: w.local, Clock: w.local, Protocol: func() uint32 { return protocol },
	})
	b := &limiter.Batch{Requests: []limiter.Request{request("d", "job", "1")}}
	for _, step := range []struct {
		protocol uint32
		size     int
	}{{3, 41}, {4, 64}, {3, 41}} {
		protocol = step.protocol
		w.local.Time.Add(1e9)
		w.Check(t.Context(), b)
		permit := b.Verdicts[0].Limits[0].AppendPermit(nil)
		if n, err := w.Release(t.Context(), [][]byte{permit}); len(permit) != step.size || n != 1 || err != nil {
			t.Errorf("protocol %d: %d bytes, Release = %d, %v; want %d bytes and 1", protocol, len(permit), n, err, step.size)
		}
	}
}

// The numbers of an inline limit are those of its newest request, whatever a reservation says.
func TestSettlementReplacesNoInlineLimit(t *testing.T) {
	brief := bucket.Limit{Algorithm: bucket.FixedWindow, Count: 1000, Period: time.Second}
	for name, token := range map[string]func(*limiter.Verdict) []byte{
		"unsigned": func(v *limiter.Verdict) []byte { return unsigned(&v.Limits[0], v.Limits[0].Limit.Rule) },
		"signed":   func(v *limiter.Verdict) []byte { return v.AppendReservation(nil) },
	} {
		w := newWorld(t)
		r := inline("a", "k", brief)
		r.Reserve = true
		reservation := token(w.check(t, r))
		w.check(t, inline("a", "k", window(5)))
		if err := w.Settle(t.Context(), reservation, 3); err != nil {
			t.Fatal(err)
		}
		w.local.Time.Add(int64(2 * time.Second)) // the window of the reservation's numbers would be over
		if got := w.check(t, inline("a", "k", window(5))).Limits[0].Status; !got.Allowed || got.Remaining != 0 {
			t.Errorf("%s: allowed %v with %d left, want the last of 5", name, got.Allowed, got.Remaining)
		}
	}
}
