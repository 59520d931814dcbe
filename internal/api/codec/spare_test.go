package codec

import "testing"

func TestSpareFrameGoesToAMessageThatPaysForIt(t *testing.T) {
	const large = 16 << 20
	for cost, want := range map[int64]bool{large - 1: false, large: true} {
		used, refused := &Frame{cost: large}, &Frame{cost: large, Err: errMalformed}
		used.Release()
		refused.Release()
		if got := (&Frame{cost: cost}).fitted() == used; got != want {
			t.Errorf("a message of cost %d gets the frame of one of %d: %t, want %t", cost, large, got, want)
		}
	}
}
