// Package openapi serves the description of the HTTP API, in OpenAPI 3.1.
//
// The description is written by hand in openapi.yaml. The tests of this package hold it to a
// running node: every path and method is described, and every operation answers as described.
package openapi

import (
	_ "embed"
	"encoding/json"
	"net/http"
	"sync"

	"go.yaml.in/yaml/v4"

	"github.com/weir-io/weir/internal/api/problem"
)

// Path is where a node serves the description.
const Path = "/v1/openapi.json"

//go:embed openapi.yaml
var source []byte

var asJSON = sync.OnceValues(func() ([]byte, error) {
	var description any
	if err := yaml.Load(source, &description); err != nil {
		return nil, err
	}
	return json.Marshal(description)
})

// Methods returns the handlers of Path by method.
func Methods() map[string]http.HandlerFunc {
	return map[string]http.HandlerFunc{http.MethodGet: serve}
}

func serve(w http.ResponseWriter, _ *http.Request) {
	text, err := asJSON()
	if err != nil {
		problem.WriteStatus(w, http.StatusInternalServerError, "convert the description to JSON: "+err.Error(), "")
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(text) // an error means that the client has disconnected
}
