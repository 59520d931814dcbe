// Package grpccodec is the codec of weir's gRPC servers and connections.
//
// A message that travels often reads and writes itself: it is a [Reader], a [Writer] or
// both. All other messages are left to the generated code. gRPC answers INTERNAL if a
// codec returns an error; [Strict] makes a generated service answer INVALID_ARGUMENT to a
// message that is not valid protobuf.
//
// A [Codec] has no state and is safe for concurrent use.
package grpccodec

import (
	"google.golang.org/grpc/encoding"
	grpcproto "google.golang.org/grpc/encoding/proto" // registers the generated codec
	"google.golang.org/grpc/mem"
)

// A Reader is a message that reads itself. The bytes of data are only valid during the
// call. An error ends the call with INTERNAL: a Reader that wants another status keeps
// what was wrong and returns nil.
type Reader interface {
	ReadMessage(data mem.BufferSlice) error
}

// A Writer is a message that writes itself. gRPC frees the buffers once they are sent.
type Writer interface {
	WriteMessage() (mem.BufferSlice, error)
}

// A Codec reads and writes the messages of a server or a connection.
type Codec struct{ generated encoding.CodecV2 }

var _ encoding.CodecV2 = Codec{}

// New returns a Codec.
func New() Codec { return Codec{encoding.GetCodecV2(grpcproto.Name)} }

// Name returns the name of the content subtype: "proto".
func (c Codec) Name() string { return grpcproto.Name }

// Unmarshal decodes a message into v.
func (c Codec) Unmarshal(data mem.BufferSlice, v any) error {
	switch v := v.(type) {
	case Reader:
		return v.ReadMessage(data)
	case *strict:
		v.read(c.generated, data)
		return nil
	}
	return c.generated.Unmarshal(data, v)
}

// Marshal encodes v.
func (c Codec) Marshal(v any) (mem.BufferSlice, error) {
	if w, ok := v.(Writer); ok {
		return w.WriteMessage()
	}
	return c.generated.Marshal(v)
}
