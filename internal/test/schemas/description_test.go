package schemas

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"

	"github.com/weir-io/weir/internal/api/openapi"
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
	for _, s := range doc.Components.Schemas {
		forbidOtherFields(s)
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

// forbidOtherFields closes the objects of a schema. The description leaves responses open for later releases, but this
// tree's node must send only what is described.
func forbidOtherFields(ref *openapi3.SchemaRef) {
	if ref == nil || ref.Ref != "" {
		return
	}
	s := ref.Value
	if len(s.Properties) > 0 && s.AdditionalProperties.Schema == nil {
		s.AdditionalProperties.Has = new(false)
	}
	for _, inner := range s.Properties {
		forbidOtherFields(inner)
	}
	forbidOtherFields(s.Items)
	forbidOtherFields(s.AdditionalProperties.Schema)
}

// A generated client must read amounts above 32 bits, and the responses of later releases.
func TestTheDescriptionSuitsGenerators(t *testing.T) {
	served := httptest.NewRecorder()
	openapi.Methods()[http.MethodGet](served, nil)
	doc, err := openapi3.NewLoader().LoadFromData(served.Body.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	if text := served.Body.String(); strings.Count(text, `"integer"`) != strings.Count(text, `"int64"`) {
		t.Error("an integer lacks format: int64")
	}
	if strings.Contains(served.Body.String(), "/properties/") {
		t.Error("a reference leads into a schema, which generators cannot name: make its target a schema of its own")
	}
	var wantOpen func(where string, ref *openapi3.SchemaRef)
	wantOpen = func(where string, ref *openapi3.SchemaRef) {
		if ref == nil {
			return
		}
		s := ref.Value
		if has := s.AdditionalProperties.Has; has != nil && !*has {
			t.Errorf("a response of %s forbids further fields in %s", where, ref.Ref)
		}
		for _, inner := range slices.Concat(slices.Collect(maps.Values(s.Properties)), s.OneOf, s.AnyOf, []*openapi3.SchemaRef{s.Items}) {
			wantOpen(where, inner)
		}
	}
	for path, item := range doc.Paths.Map() {
		for _, operation := range item.Operations() {
			for _, response := range operation.Responses.Map() {
				for _, content := range response.Value.Content {
					wantOpen(path, content.Schema)
				}
			}
		}
	}
	for name, s := range doc.Components.Schemas {
		for _, example := range s.Value.Examples {
			if err := s.Value.VisitJSON(example); err != nil {
				t.Errorf("the example of %s: %v", name, err)
			}
		}
	}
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
