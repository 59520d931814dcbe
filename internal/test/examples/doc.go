// Package examples has no code. Its tests run the middleware of examples/python and examples/node against a real
// node, and lint.sh lints both.
package examples
