//go:build slow

package compat

import (
	"fmt"

	"github.com/weir-io/weir/internal/test/poll"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// windows has the default algorithm.
const windows = `domain: windows
policies:
  - {name: tokens, key: [client], limits: [{rate: 1000/366d, cost: {attribute: tokens}}]}
`

// beginWindows reserves a part of a sliding window through a node, for several clients so that every node owns some. The
// function that it returns uses each window, settles its reservation, and checks what is left.
func beginWindows(p *server, prefix string) (finish func()) {
	reservations := map[string][]byte{}
	for i := 0; len(reservations) < 8; i++ {
		client := fmt.Sprint(prefix, "-", i)
		r := inWindow(client, 300)
		r.Reserve = true
		p.awaitExact(r)
		if v := p.check(r); !v.GetDegraded() {
			reservations[client] = v.GetReservation()
		}
	}
	return func() {
		for client, reservation := range reservations {
			p.check(inWindow(client, 7))
			p.settle(reservation, 100, false)
			p.awaitWindow(client, 107)
		}
	}
}

// inWindow returns a request for tokens of a client in the domain windows.
func inWindow(client string, tokens int) *weirv1.CheckRequest {
	r := spending(client, tokens)
	r.Domain = "windows"
	return r
}

// awaitWindow waits until the sliding window of a client counts exactly some tokens.
func (p *server) awaitWindow(client string, tokens uint64) {
	p.t.Helper()
	peek := inWindow(client, 1)
	peek.Peek = true
	poll.Eventually(p.t, fmt.Sprintf("the window to count %d tokens", tokens), func() error {
		if v := p.check(peek); v.GetRemaining() != 1000-tokens {
			return fmt.Errorf("%s has %v", client, v)
		}
		return nil
	})
}
