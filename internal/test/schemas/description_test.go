package schemas

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
)

// A description judges requests and responses by an OpenAPI document.
type description struct {
	routes map[string]*routers.Route // by method and path
	mux    *http.ServeMux            // finds the route of a request
}

func describe(t *testing.T, text []byte) *description {
	t.Helper()
	doc, err := openapi3.NewLoader().LoadFromData(text)
	if err != nil || !json.Valid(text) {
		t.Fatalf("the description is not OpenAPI in JSON: %v", err)
	}
	if err := doc.Validate(t.Context(), openapi3.EnableSchemaFormatValidation()); err != nil {
		t.Fatalf("the description is not valid: %v", err)
	}
	openapi3filter.RegisterBodyDecoder("application/yaml", openapi3filter.PlainBodyDecoder)    // a document is described as a text
	openapi3filter.RegisterBodyDecoder("application/x-ndjson", openapi3filter.JSONBodyDecoder) // the calls send one line
	d := &description{map[string]*routers.Route{}, http.NewServeMux()}
	for path, item := range doc.Paths.Map() {
		for method, operation := range item.Operations() {
			d.routes[method+" "+path] = &routers.Route{Spec: doc, Path: path, PathItem: item, Method: method, Operation: operation}
			d.mux.Handle(method+" "+path, http.NotFoundHandler())
		}
	}
	return d
}

// input finds the operation of a request, and sets its Pattern.
func (d *description) input(r *http.Request) (*openapi3filter.RequestValidationInput, error) {
	d.mux.ServeHTTP(httptest.NewRecorder(), r)
	route := d.routes[r.Pattern]
	if route == nil {
		return nil, fmt.Errorf("%s %s is not described", r.Method, r.URL.Path)
	}
	values := map[string]string{}
	for _, p := range append(route.PathItem.Parameters, route.Operation.Parameters...) {
		values[p.Value.Name] = r.PathValue(p.Value.Name)
	}
	options := &openapi3filter.Options{IncludeResponseStatus: true, SkipSettingDefaults: true}
	options.AuthenticationFunc = openapi3filter.NoopAuthenticationFunc // auth is off; package access tests it
	return &openapi3filter.RequestValidationInput{Request: r, PathParams: values, Route: route, Options: options}, nil
}

func (d *description) checkRequest(r *http.Request) error {
	in, err := d.input(r)
	if err != nil {
		return err
	}
	return openapi3filter.ValidateRequest(r.Context(), in)
}

func (d *description) checkResponse(r *http.Request, resp *http.Response) error {
	in, err := d.input(r)
	if err != nil {
		return err
	}
	return openapi3filter.ValidateResponse(r.Context(), &openapi3filter.ResponseValidationInput{
		RequestValidationInput: in, Status: resp.StatusCode, Header: resp.Header, Body: resp.Body, Options: in.Options,
	})
}
