// Package envoy runs the examples for Envoy, and the recipes of docs/envoy.md, in a real Envoy before real nodes. It has
// only tests, which `make envoy-test` runs.
package envoy
