// The messages are described by hand: Envoy's generated module would add 3 MB to the binary.

package envoy

import (
	"sync"

	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/weir-io/weir/internal/api/protoschema"
)

type (
	fileType    = descriptorpb.FileDescriptorProto
	messageType = descriptorpb.DescriptorProto
)

var field, messageOf, repeated, enum = protoschema.Field, protoschema.Message, protoschema.Repeated, protoschema.Enum

// schema returns the file that declares the service, with the fields that weir reads and writes. It is
// not in the global registry, where it would conflict with Envoy's module in a program that has both.
var schema = sync.OnceValue(func() protoreflect.FileDescriptor {
	files := &protoregistry.Files{}
	var imports []string // each file imports all before it
	var file protoreflect.FileDescriptor
	for _, f := range []*fileType{
		protodesc.ToFileDescriptorProto(wrapperspb.File_google_protobuf_wrappers_proto),
		protodesc.ToFileDescriptorProto(durationpb.File_google_protobuf_duration_proto),
		unitFile(), descriptorFile(), headerFile(), serviceFile(),
	} {
		if f.GetPackage() != "google.protobuf" {
			f.Syntax, f.Dependency = new("proto3"), imports
		}
		var err error
		if file, err = protodesc.NewFile(f, files); err == nil {
			err = files.RegisterFile(file)
		}
		if err != nil {
			panic("envoy: the description of the service is not valid: " + err.Error())
		}
		imports = append(imports, f.GetName())
	}
	return file
})

func unitFile() *fileType {
	return &fileType{
		Name: new("envoy/type/v3/ratelimit_unit.proto"), Package: new("envoy.type.v3"),
		EnumType: enum("RateLimitUnit", "UNKNOWN", "SECOND", "MINUTE", "HOUR", "DAY", "MONTH", "YEAR"),
	}
}

func descriptorFile() *fileType {
	d := messageOf("RateLimitDescriptor",
		repeated(field("entries", 1, "Entry")), field("limit", 2, "RateLimitOverride"),
		field("hits_addend", 3, ".google.protobuf.UInt64Value"), field("is_negative_hits", 4, "bool"))
	d.NestedType = []*messageType{
		messageOf("Entry", field("key", 1, "string"), field("value", 2, "string")),
		messageOf("RateLimitOverride", field("requests_per_unit", 1, "uint32"),
			field("unit", 2, ".envoy.type.v3.RateLimitUnit"), field("unit_multiplier", 3, ".google.protobuf.UInt32Value")),
	}
	return &fileType{
		Name:    new("envoy/extensions/common/ratelimit/v3/ratelimit.proto"),
		Package: new("envoy.extensions.common.ratelimit.v3"), MessageType: []*messageType{d},
	}
}

func headerFile() *fileType {
	return &fileType{
		Name: new("envoy/config/core/v3/base.proto"), Package: new("envoy.config.core.v3"),
		MessageType: []*messageType{messageOf("HeaderValue", field("key", 1, "string"), field("value", 2, "string"))},
	}
}

func serviceFile() *fileType {
	request := messageOf("RateLimitRequest", field("domain", 1, "string"),
		repeated(field("descriptors", 2, ".envoy.extensions.common.ratelimit.v3.RateLimitDescriptor")),
		field("hits_addend", 3, "uint32"))
	limit := messageOf("RateLimit", field("requests_per_unit", 1, "uint32"), field("unit", 2, "Unit"),
		field("name", 3, "string"), field("unit_multiplier", 4, ".google.protobuf.UInt32Value"))
	limit.EnumType = enum("Unit", "UNKNOWN", "SECOND", "MINUTE", "HOUR", "DAY", "MONTH", "YEAR", "WEEK")
	response := messageOf("RateLimitResponse",
		field("overall_code", 1, "Code"), repeated(field("statuses", 2, "DescriptorStatus")),
		repeated(field("response_headers_to_add", 3, ".envoy.config.core.v3.HeaderValue")), field("raw_body", 5, "bytes"))
	response.EnumType = enum("Code", "UNKNOWN", "OK", "OVER_LIMIT")
	response.NestedType = []*messageType{limit, messageOf("DescriptorStatus",
		field("code", 1, "Code"), field("current_limit", 2, "RateLimit"),
		field("limit_remaining", 3, "uint32"), field("duration_until_reset", 4, ".google.protobuf.Duration"))}
	return &fileType{
		Name: new("envoy/service/ratelimit/v3/rls.proto"), Package: new("envoy.service.ratelimit.v3"),
		MessageType: []*messageType{request, response},
		Service: []*descriptorpb.ServiceDescriptorProto{{
			Name: new("RateLimitService"),
			Method: []*descriptorpb.MethodDescriptorProto{
				{Name: new("ShouldRateLimit"), InputType: request.Name, OutputType: response.Name},
			},
		}},
	}
}
