// Package compare holds tests that ask weir with Gubernator's own Go client, and compare its answers
// with those of a real Gubernator. It is a module of its own, which keeps Gubernator's dependencies
// out of weir's. Run it with make gubernator.
package compare
