//go:build slow && linux

package cost

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"testing"
)

// openStreams are three live pages and five streams of violations.
var openStreams = append([]string{"/ui/", "/ui/keys", "/ui/violations"}, slices.Repeat([]string{"/v1/violations/stream"}, 5)...)

// follow reads all that a node sends on openStreams, until the end of b.
func follow(b *testing.B, addr string) {
	var readers sync.WaitGroup
	b.Cleanup(readers.Wait)
	for _, path := range openStreams {
		request := must(http.NewRequestWithContext(b.Context(), http.MethodGet, "http://"+addr+path, http.NoBody))
		request.Header.Set("Accept", "text/event-stream")
		readers.Go(func() {
			response, err := http.DefaultClient.Do(request)
			if err == nil {
				_, err = io.Copy(io.Discard, response.Body)
				_ = response.Body.Close()
			}
			if b.Context().Err() == nil {
				b.Errorf("the stream of %s has ended early: %v", path, err)
			}
		})
	}
}

// BenchmarkWatching prints the processor time of a check without watching, divided by that with watching. It ignores b.N.
func BenchmarkWatching(b *testing.B) {
	printRow("workload", []string{"one check a call", "batches of 100", "batches of 1,000"})
	for _, w := range workloads {
		if w.name != perAddress && w.name != flood {
			continue
		}
		b.Run(w.name, func(b *testing.B) {
			with, without := newCluster(b, "this", 1), newCluster(b, "this", 1)
			// The default is a budget for whole seconds, and the node gets checks for half of each.
			with.env, without.env = []string{"WEIR_WATCH_RATE=25000"}, []string{"WEIR_WATCH=false"}
			restart(b, nil, []*cluster{with, without}, &w, fewKeys)
			follow(b, with.http[0])
			var cells []string
			for _, via := range []rpc{checkOverGRPC, batches, batchesOf(1000)} {
				totals := measure(b, &w, fewKeys, []*contestant{
					{target: target{via: via, addrs: with.grpc}, cluster: with},
					{target: target{via: via, addrs: without.grpc}, cluster: without},
				})
				cells = append(cells, fmt.Sprintf("%.2f", totals[1].micros()/totals[0].micros()))
			}
			printRow(w.name, cells)
		})
	}
}
