package main

import (
	"context"
	"fmt"
	"log"
	"strconv"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/turns"
)

func init() {
	printLatencies = func(c *client.Client, length time.Duration) {
		p99, slow := turns.Tail(turns.Pace(1000, length, func(int) {
			key := client.Attr("key", strconv.FormatInt(checks.Add(1)%keys, 10))
			v, err := c.Check(context.Background(), client.Request{Domain: domain, Attributes: []client.Attribute{key}})
			if err != nil || v.Reason != client.OK {
				log.Fatalf("got %+v, %v; want a verdict that allows", v, err)
			}
		}))
		fmt.Println(int64(p99), slow)
	}
}
