package hints

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func request(domain string, pairs ...string) *weirv1.CheckRequest {
	r := &weirv1.CheckRequest{Domain: domain}
	for pair := range slices.Chunk(pairs, 2) {
		r.Attributes = append(r.Attributes, &weirv1.Attribute{Key: pair[0], Value: pair[1]})
	}
	return r
}

func TestAHintBelongsToTheAttributesOfItsKey(t *testing.T) {
	table := New()
	table.Learn(request("d", "user", "ann", "path", "/a", "host", "h"), &weirv1.OwnerHint{Node: 7, Attributes: 0b101})
	for r, want := range map[*weirv1.CheckRequest]uint32{
		request("d", "path", "/b", "host", "h", "user", "ann"): 7,
		request("d", "user", "bob", "host", "h"):               0,
		request("d", "user", "h", "host", "ann"):               0,
		request("d", "user", "ann"):                            0,
		request("e", "user", "ann", "host", "h"):               0,
	} {
		if got := table.Owner(r); got != want {
			t.Errorf("%v: got node %d, want %d", r, got, want)
		}
	}
}

func TestNewHintsReplaceOldOnes(t *testing.T) {
	table, r := New(), request("d", "a", "1", "b", "2", "c", "3", "d", "4", "e", "5")
	random := rand.New(rand.NewPCG(1, 1))
	for node := uint32(1); node < 1000; node++ {
		hint := &weirv1.OwnerHint{Node: node, Attributes: random.Uint32()}
		for range maxShapes { // each removes one entry of another shape
			table.Learn(r, hint)
		}
		if got, shapes := table.Owner(r), len(*table.shapes.Load()); got != node || shapes > maxShapes {
			t.Fatalf("after %v: got node %d and %d shapes", hint, got, shapes)
		}
	}
}

func TestAFullTableTakesNewKeysWithoutAllocating(t *testing.T) {
	table, r, hint := New(), request("d", "user", ""), &weirv1.OwnerHint{Attributes: 1}
	learn := func() {
		hint.Node++
		table.Learn(r, hint)
		if got := table.Owner(r); got != hint.GetNode() {
			t.Fatalf("%v: got node %d, want %d", r, got, hint.GetNode())
		}
	}
	for i := range 2 * rows * ways {
		r.Attributes[0].Value = strconv.Itoa(i)
		learn()
	}
	if got := testing.AllocsPerRun(100, learn); got > 0 {
		t.Errorf("%v allocations, want none", got)
	}
}
