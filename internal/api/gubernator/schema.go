package gubernator

import (
	"slices"
	"sync"

	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/weir-io/weir/internal/api/protoschema"
)

var field, messageOf, repeated, enum = protoschema.Field, protoschema.Message, protoschema.Repeated, protoschema.Enum

// schema returns the file that declares the service.
var schema = sync.OnceValue(func() protoreflect.FileDescriptor {
	behaviors := enum("Behavior", "BATCHING", "NO_BATCHING", "GLOBAL", "DURATION_IS_GREGORIAN", "RESET_REMAINING",
		"MULTI_REGION", "DRAIN_OVER_LIMIT")
	for i, v := range behaviors[0].Value[1:] {
		v.Number = new(int32(1) << i)
	}
	var methods []*descriptorpb.MethodDescriptorProto
	for _, name := range []string{getRateLimits, healthCheck, liveCheck} {
		methods = append(methods, &descriptorpb.MethodDescriptorProto{
			Name: &name, InputType: new(name + "Req"), OutputType: new(name + "Resp"),
		})
	}
	file, err := protodesc.NewFile(&descriptorpb.FileDescriptorProto{
		Name: new("gubernator.proto"), Package: new("pb.gubernator"), Syntax: new("proto3"),
		Service: []*descriptorpb.ServiceDescriptorProto{{Name: new("V1"), Method: methods}},
		EnumType: slices.Concat(behaviors,
			enum("Algorithm", "TOKEN_BUCKET", "LEAKY_BUCKET"), enum("Status", "UNDER_LIMIT", "OVER_LIMIT")),
		MessageType: messages(),
	}, nil)
	if err != nil {
		panic("gubernator: the description of the service is not valid: " + err.Error())
	}
	return file
})

func messages() []*descriptorpb.DescriptorProto {
	return []*descriptorpb.DescriptorProto{
		messageOf("GetRateLimitsReq", repeated(field("requests", 1, "RateLimitReq"))),
		messageOf("GetRateLimitsResp", repeated(field("responses", 1, "RateLimitResp"))),
		withMetadata(9, messageOf("RateLimitReq",
			field("name", 1, "string"), field("unique_key", 2, "string"), field("hits", 3, "int64"),
			field("limit", 4, "int64"), field("duration", 5, "int64"), field("algorithm", 6, "Algorithm"),
			field("behavior", 7, "Behavior"), field("burst", 8, "int64"), field("created_at", 10, "int64"))),
		withMetadata(6, messageOf("RateLimitResp",
			field("status", 1, "Status"), field("limit", 2, "int64"), field("remaining", 3, "int64"),
			field("reset_time", 4, "int64"), field("error", 5, "string"), field("retry_after", 7, "int64"))),
		messageOf("HealthCheckReq"),
		messageOf("HealthCheckResp",
			field("status", 1, "string"), field("message", 2, "string"), field("peer_count", 3, "int32"),
			field("advertise_address", 4, "string")),
		messageOf("LiveCheckReq"), messageOf("LiveCheckResp"),
	}
}

// withMetadata adds a map of strings to m.
func withMetadata(number int32, m *descriptorpb.DescriptorProto) *descriptorpb.DescriptorProto {
	entry := messageOf("MetadataEntry", field("key", 1, "string"), field("value", 2, "string"))
	entry.Options = &descriptorpb.MessageOptions{MapEntry: new(true)}
	m.NestedType, m.Field = append(m.NestedType, entry), append(m.Field, repeated(field("metadata", number, "MetadataEntry")))
	return m
}
