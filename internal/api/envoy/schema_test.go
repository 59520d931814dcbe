package envoy_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	reflectionv1 "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/api/envoy"
	"github.com/weir-io/weir/internal/test/bubble"
)

// Reflection describes the service by files of its own, and every field in them is as in Envoy's files.
func TestReflection(t *testing.T) { bubble.Run(t, testReflection) }

func testReflection(t *testing.T) {
	stream, err := reflectionv1.NewServerReflectionClient(apitest.Open(t, edge).Conn).ServerReflectionInfo(t.Context())
	if err == nil {
		err = stream.Send(&reflectionv1.ServerReflectionRequest{
			MessageRequest: &reflectionv1.ServerReflectionRequest_FileContainingSymbol{FileContainingSymbol: envoy.ServiceName},
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	answer, err := stream.Recv()
	if err != nil {
		t.Fatal(err)
	}
	var set descriptorpb.FileDescriptorSet
	for _, b := range answer.GetFileDescriptorResponse().GetFileDescriptorProto() {
		file := &descriptorpb.FileDescriptorProto{}
		if err := proto.Unmarshal(b, file); err != nil {
			t.Fatal(err)
		}
		set.File = append(set.File, file)
	}
	files, err := protodesc.NewFiles(&set)
	if err != nil || files.NumFiles() != 6 {
		t.Fatalf("%d files, %v; want the 6 that do not come from Envoy's module", files.NumFiles(), err)
	}
	method, err := files.FindDescriptorByName(envoy.ServiceName + ".ShouldRateLimit")
	if err != nil {
		t.Fatal(err)
	}
	likeEnvoys(t, method.(protoreflect.MethodDescriptor).Input())
	likeEnvoys(t, method.(protoreflect.MethodDescriptor).Output())
}

func likeEnvoys(t *testing.T, m protoreflect.MessageDescriptor) {
	describe := func(f protoreflect.FieldDescriptor) string {
		text := fmt.Sprint(f.ParentFile().Path(), f.Number(), f.Cardinality(), f.Kind(), f.JSONName())
		if f.Message() != nil {
			text += " " + string(f.Message().FullName())
		}
		for i := 0; f.Enum() != nil && i < f.Enum().Values().Len(); i++ {
			text += " " + string(f.Enum().Values().ByNumber(protoreflect.EnumNumber(i)).FullName())
		}
		return text
	}
	for i := range m.Fields().Len() {
		f := m.Fields().Get(i)
		theirs, err := protoregistry.GlobalFiles.FindDescriptorByName(f.FullName())
		if err != nil {
			t.Fatalf("%s: %v", f.FullName(), err)
		}
		if got, want := describe(f), describe(theirs.(protoreflect.FieldDescriptor)); got != want {
			t.Errorf("%s: got %s, want %s", f.FullName(), got, want)
		}
		if f.Message() != nil {
			likeEnvoys(t, f.Message())
		}
	}
}

func TestJSON(t *testing.T) { bubble.Run(t, testJSON) }

func testJSON(t *testing.T) {
	n := apitest.Open(t, edge)
	const descriptors = `"descriptors": [{"entries": [{"key": "generic_key", "value": "hour"}]}]`
	for _, tt := range []struct {
		body   string
		status int
		want   string
	}{
		{`{"domain": "edge", "hits_addend": 4, ` + descriptors + `}`, 200, "OK: OK 6 10/HOUR"},
		{`{"domain": "edge", "hitsAddend": "6", ` + descriptors + `}`, 200, "OK: OK 0 10/HOUR"},
		{`{"domain": "edge", ` + descriptors + `}`, 429, "OVER_LIMIT: OVER_LIMIT 0 10/HOUR"},
		{`{"domain": "edge", "descriptors": [` + strings.Repeat("{},", 1000) + `{}]}`, 429, "OVER_LIMIT: "},
		{`{` + descriptors + `}`, 400, ""},
		{"\ufeff" + `{"domain": "edge", ` + descriptors + `}`, 429, "OVER_LIMIT: OVER_LIMIT 0 10/HOUR"},
		{`{"domian": "edge"}`, 400, ""},
		{``, 400, ""},
		{strings.Repeat(" ", 256<<10+1), 413, ""},
	} {
		a := n.Do(t, http.MethodPost, "/json", tt.body)
		var r response
		if a.StatusCode != tt.status || tt.want != "" && (protojson.Unmarshal([]byte(a.Text), &r) != nil || told(&r) != tt.want) {
			t.Errorf("%.80s: got %d %s, want %d %s", tt.body, a.StatusCode, a.Text, tt.status, tt.want)
		}
	}
}

// The probes of a deployment of envoyproxy/ratelimit go on working.
func TestHealth(t *testing.T) { bubble.Run(t, testHealth) }

func testHealth(t *testing.T) {
	n := apitest.Open(t, edge)
	r, err := healthv1.NewHealthClient(n.Conn).Check(t.Context(), &healthv1.HealthCheckRequest{Service: "ratelimit"})
	if r.GetStatus() != healthv1.HealthCheckResponse_SERVING {
		t.Errorf("the health of ratelimit: %v, %v", r, err)
	}
	if a := n.Do(t, http.MethodGet, "/healthcheck", ""); a.StatusCode != 200 || a.Text != "OK" {
		t.Errorf("/healthcheck: %d %s, want 200 OK", a.StatusCode, a.Text)
	}
	why := errors.New("no table")
	n.Missing.Store(&why)
	if a := n.Do(t, http.MethodGet, "/healthcheck", ""); a.StatusCode != 503 {
		t.Errorf("/healthcheck of a node that is not ready: %d %s, want 503", a.StatusCode, a.Text)
	}
}
