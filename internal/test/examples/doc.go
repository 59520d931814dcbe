// Package examples has no code. Its tests run the middleware of examples/python and examples/node against a real
// node, and lint.sh lints both. The tests have the build tag slow and run with `make examples-test`.
package examples
