// Package admission says whether a node accepts a request at all, before any front end
// decodes or decides it.
//
// All front ends of a node share one [Gate]. It is safe for concurrent use and starts no
// goroutine.
package admission

import (
	"sync/atomic"

	"github.com/weir-io/weir/internal/limiter"
)

// A Gate refuses checks until the node could answer one for the first time. It stays open
// after that: a node that drains still answers what comes in. The nil Gate is open.
type Gate struct {
	answers func() error
	opened  atomic.Bool
}

// New returns a Gate that opens once answers returns nil; its error says what is missing.
func New(answers func() error) *Gate { return &Gate{answers: answers} }

// Check returns why no check can be answered yet, nil if the gate is open.
func (g *Gate) Check() *limiter.Error {
	if g == nil || g.opened.Load() {
		return nil
	}
	if err := g.answers(); err != nil {
		return &limiter.Error{Code: limiter.Shed, Message: "the node is starting: " + err.Error()}
	}
	g.opened.Store(true)
	return nil
}
