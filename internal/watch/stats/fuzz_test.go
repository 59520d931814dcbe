package stats

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/weir-io/weir/internal/base/format"
)

// fuzzSeries returns statistics of a few checks.
func fuzzSeries(t testing.TB) *Series {
	w := newWorld(t, options{}, shop)
	w.check(6, request("shop", "7"))
	return w.Series
}

func savedFile(t testing.TB, s *Series) []byte {
	var file bytes.Buffer
	must(t, s.unsavedHistory(true).write(&file))
	return file.Bytes()
}

// After a node has read any file with a right checksum, others can read its responses, and it saves a readable file.
func FuzzFile(f *testing.F) {
	seed := savedFile(f, fuzzSeries(f))
	f.Add(seed[:len(seed)-crc32.Size])
	f.Fuzz(func(t *testing.T, content []byte) {
		sv, err := readSaved(binary.BigEndian.AppendUint32(slices.Clone(content), crc32.Checksum(content, castagnoli)))
		if errors.Is(err, errDamaged) || errors.As(err, new(*format.NewerError)) {
			return
		}
		must(t, err)
		s := fuzzSeries(t)
		if err := s.restore(sv); !errors.Is(err, errDamaged) {
			must(t, err)
		}
		for i, tier := range tiers {
			response := s.history.answer(&question{Tier: i, Last: s.now() / tier.step, Points: tier.points, Rows: byPolicy})
			must(t, readAnswer(response, int(tier.points), nil))
		}
		sv, err = readSaved(savedFile(t, s))
		must(t, err)
		must(t, fuzzSeries(t).restore(sv))
	})
}

// The first reading of a member's response finds each fault, so that a damaged response adds nothing to a report.
func FuzzAnswer(f *testing.F) {
	const points = 2
	seed, err := fuzzSeries(f).answer(f.Context(), []byte(`{"points": 2, "rows": "policy"}`))
	must(f, err)
	f.Add(seed)
	f.Fuzz(func(t *testing.T, response []byte) {
		if err := readAnswer(response, points, nil); !errors.Is(err, errDamaged) {
			must(t, err)
			must(t, readAnswer(response, points, &report{points: make([]point, points), rows: map[name]counts{}}))
		}
	})
}
