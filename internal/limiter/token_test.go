package limiter_test

import (
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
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

func TestUnsignedReservationIsRefused(t *testing.T) {
	w := newWorld(t, three)
	r := request("d", "k", "1")
	r.Reserve = true
	v := w.check(t, r)
	s, unsigned := &v.Limits[0], []byte{1}
	for _, n := range []uint64{s.Hash.Hi, s.Hash.Lo, uint64(s.Receipt)} {
		unsigned = binary.BigEndian.AppendUint64(unsigned, n)
	}
	rule := bucket.AppendRule(nil, s.Limit.Rule)
	unsigned = append(binary.AppendUvarint(binary.AppendUvarint(unsigned, uint64(s.Hits)), uint64(len(rule))), rule...)
	if err := w.Settle(t.Context(), unsigned, 0); !errtest.Contains(err, "not a reservation of this cluster") {
		t.Errorf("Settle = %v, want a refusal", err)
	}
	if err := w.Settle(t.Context(), v.AppendReservation(nil), 0); err != nil {
		t.Errorf("the signed reservation: %v", err)
	}
}

func TestUnsignedPermitIsRefused(t *testing.T) {
	w := newWorld(t, three)
	permit := w.check(t, request("d", "job", "1")).Limits[0].AppendPermit(nil)
	unsigned := append([]byte{1}, permit[1:41]...)
	if n, err := w.Release(t.Context(), [][]byte{unsigned}); !errtest.Contains(err, "not a permit of this cluster") {
		t.Errorf("Release = %d, %v; want a refusal", n, err)
	}
	if n, err := w.Release(t.Context(), [][]byte{permit}); n != 1 || err != nil {
		t.Errorf("the signed permit: Release = %d, %v; want 1", n, err)
	}
}

// The numbers of an inline limit are those of its newest request, whatever a reservation says.
func TestSettlementReplacesNoInlineLimit(t *testing.T) {
	w := newWorld(t)
	r := inline("a", "k", bucket.Limit{Algorithm: bucket.FixedWindow, Count: 1000, Period: time.Second})
	r.Reserve = true
	reservation := w.check(t, r).AppendReservation(nil)
	w.check(t, inline("a", "k", window(5)))
	if err := w.Settle(t.Context(), reservation, 3); err != nil {
		t.Fatal(err)
	}
	w.local.Time.Add(int64(2 * time.Second)) // the window of the reservation's numbers would be over
	if got := w.check(t, inline("a", "k", window(5))).Limits[0].Status; !got.Allowed || got.Remaining != 0 {
		t.Errorf("allowed %v with %d left, want the last of 5", got.Allowed, got.Remaining)
	}
}
