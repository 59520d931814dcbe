// Package schemas checks weir against the formal descriptions of other tools: the example for Istio against
// Envoy's types, and the answers of a real node against the OpenAPI description.
//
// It is a module of its own, because those libraries take long to compile. `make schemas` runs its tests.
package schemas
