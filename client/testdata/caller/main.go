// Command caller makes the checks of BenchmarkBesideRedis. This file is also built with the client of the last release.
//
// Its arguments are the addresses of nodes. For each line of input with a domain, a number of callers and a time in
// nanoseconds, it prints their checks a second. With 0 callers, it prints the latencies of paced checks.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/client"
)

const keys = 20_000

var (
	newKeys = flag.Bool("new-keys", false, "no key repeats")
	options = []client.Option{client.WithTimeout(10 * time.Second)}
	connect = func() (*client.Client, error) { return client.New(flag.Args(), options...) }
	checks  atomic.Int64
	domain  = "bench"
	// printLatencies is set by another file.
	printLatencies func(*client.Client, time.Duration)
)

func main() {
	flag.Parse()
	c, err := connect()
	if err != nil {
		log.Fatal(err)
	}
	for checks.Load() < keys {
		rate(c, 64, 50*time.Millisecond)
	}
	for {
		var callers int
		var length time.Duration
		if _, err := fmt.Scanln(&domain, &callers, &length); err != nil {
			return
		}
		if callers == 0 {
			printLatencies(c, length)
		} else {
			fmt.Println(rate(c, callers, length))
		}
	}
}

func rate(c *client.Client, callers int, length time.Duration) float64 {
	var over atomic.Bool
	var wg sync.WaitGroup
	before, began := checks.Load(), time.Now()
	time.AfterFunc(length, func() { over.Store(true) })
	for range callers {
		wg.Go(func() {
			for !over.Load() {
				check(c, checks.Add(1))
			}
		})
	}
	wg.Wait()
	return float64(checks.Load()-before) / time.Since(began).Seconds()
}

func check(c *client.Client, n int64) {
	if !*newKeys {
		n %= keys
	}
	key := client.Attr("key", strconv.FormatInt(n, 10))
	v, err := c.Check(context.Background(), client.Request{Domain: domain, Attributes: []client.Attribute{key}})
	if err != nil || v.Reason != client.OK || v.Degraded {
		log.Fatalf("got %+v, %v; want an exact verdict that allows", v, err)
	}
}
