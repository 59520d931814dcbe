package fanout

import (
	"encoding/json"

	"google.golang.org/protobuf/proto"
)

// A Codec turns the questions or the answers of a topic into bytes and back.
type Codec[T any] struct {
	Encode func(T) ([]byte, error)
	Decode func([]byte) (T, error)
}

// Proto returns the codec of a protobuf message. T is a pointer to a generated type.
func Proto[T proto.Message]() Codec[T] {
	return Codec[T]{
		Encode: func(m T) ([]byte, error) { return proto.Marshal(m) },
		Decode: func(b []byte) (m T, err error) {
			m = m.ProtoReflect().Type().New().Interface().(T)
			return m, proto.Unmarshal(b, m)
		},
	}
}

// JSON returns the codec of package encoding/json.
func JSON[T any]() Codec[T] {
	return Codec[T]{
		Encode: func(m T) ([]byte, error) { return json.Marshal(m) },
		Decode: func(b []byte) (m T, err error) {
			err = json.Unmarshal(b, &m)
			return m, err
		},
	}
}

// Verbatim returns the codec that sends a text or bytes as they are.
func Verbatim[T string | []byte]() Codec[T] {
	return Codec[T]{
		Encode: func(m T) ([]byte, error) { return []byte(m), nil },
		Decode: func(b []byte) (T, error) { return T(b), nil },
	}
}

// None is a message without content.
type None struct{}

// Empty returns the codec that sends no bytes, and ignores those that it receives.
func Empty() Codec[None] {
	return Codec[None]{
		Encode: func(None) ([]byte, error) { return nil, nil },
		Decode: func([]byte) (None, error) { return None{}, nil },
	}
}
