// Package envoy has the examples for Envoy and Envoy Gateway. Its tests run them, and the recipes of docs/envoy.md, in a
// real Envoy before real nodes. It has no other code.
package envoy
