package freeaddr

import (
	"net"
	"testing"
)

// Among 400 ports that are only drawn at random, two are the same in all but one run of a thousand.
func TestNoAddressIsGivenTwice(t *testing.T) {
	given := map[string]bool{}
	for range 400 {
		addr := Free(t)
		if given[addr] {
			t.Fatalf("%s was given twice", addr)
		}
		given[addr] = true
		l, err := net.Listen("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
