package main

import (
	"flag"

	"github.com/weir-io/weir/client"
)

func init() {
	flag.BoolFunc("ask-owner", "send each check to the owner of its key", func(string) error {
		options = append(options, client.WithAskOwner())
		return nil
	})
}
