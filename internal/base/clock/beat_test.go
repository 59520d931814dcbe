package clock

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestBeatsCoincide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		want := time.Now().Add(250 * time.Millisecond)
		slow := Beat(250 * time.Millisecond)
		time.Sleep(217 * time.Millisecond)
		if a, b := <-Beat(50*time.Millisecond), <-slow; !a.Equal(want) || !b.Equal(want) {
			t.Errorf("beats at %v and %v, want both at %v", a, b, want)
		}
	})
}
