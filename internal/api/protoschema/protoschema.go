// Package protoschema describes the protobuf messages of other products by hand, for reflection and JSON.
//
// Generated code would enter the global registry, and conflict there with the product's own module in a
// program that has both. The package has no state.
package protoschema

import "google.golang.org/protobuf/types/descriptorpb"

// Message returns a message with fields.
func Message(name string, fields ...*descriptorpb.FieldDescriptorProto) *descriptorpb.DescriptorProto {
	return &descriptorpb.DescriptorProto{Name: &name, Field: fields}
}

var scalars = map[string]descriptorpb.FieldDescriptorProto_Type{
	"string": descriptorpb.FieldDescriptorProto_TYPE_STRING, "bytes": descriptorpb.FieldDescriptorProto_TYPE_BYTES,
	"uint32": descriptorpb.FieldDescriptorProto_TYPE_UINT32, "bool": descriptorpb.FieldDescriptorProto_TYPE_BOOL,
	"int32": descriptorpb.FieldDescriptorProto_TYPE_INT32, "int64": descriptorpb.FieldDescriptorProto_TYPE_INT64,
}

// Field returns a field whose type is a scalar, or the name of a message or an enum.
func Field(name string, number int32, typ string) *descriptorpb.FieldDescriptorProto {
	f := &descriptorpb.FieldDescriptorProto{
		Name: &name, Number: &number, Label: descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL.Enum(),
	}
	if scalar, ok := scalars[typ]; ok {
		f.Type = &scalar
	} else {
		f.TypeName = &typ
	}
	return f
}

// Repeated makes f a repeated field, and returns it.
func Repeated(f *descriptorpb.FieldDescriptorProto) *descriptorpb.FieldDescriptorProto {
	f.Label = descriptorpb.FieldDescriptorProto_LABEL_REPEATED.Enum()
	return f
}

// Enum returns a list of one enum, whose values are numbered from 0.
func Enum(name string, values ...string) []*descriptorpb.EnumDescriptorProto {
	e := &descriptorpb.EnumDescriptorProto{Name: &name}
	for i, v := range values {
		e.Value = append(e.Value, &descriptorpb.EnumValueDescriptorProto{Name: &v, Number: new(int32(i))})
	}
	return []*descriptorpb.EnumDescriptorProto{e}
}
