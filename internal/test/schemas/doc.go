// Package schemas checks the answers of a real node against the OpenAPI description.
//
// It is a module of its own, because the library for that takes long to compile. `make schemas` runs its tests.
package schemas
