package state

import weirv1 "github.com/weir-io/weir/proto/weir/v1"

// Kinds is a set of kinds of log entries. Bit n stands for field n of weir.v1.Command.
type Kinds uint64

// CommonKinds are the kinds that the previous release knows, and so every node that can be a member.
const CommonKinds Kinds = 0b11_1111_1110 | 1<<12 | 1<<13 | 1<<16 | 1<<50 | 1<<51

// KnownKinds returns the kinds that this version applies.
func KnownKinds() (known Kinds) {
	fields := (*weirv1.Command)(nil).ProtoReflect().Descriptor().Oneofs().ByName("kind").Fields()
	for i := range fields.Len() {
		known |= 1 << fields.Get(i).Number()
	}
	return known
}

// Kind returns the kind of the change's entry, and its name.
func (c *Change) Kind() (Kinds, string) {
	bare := *c
	bare.Documents = nil // they would be compressed for nothing
	m := bare.command().ProtoReflect()
	field := m.WhichOneof(m.Descriptor().Oneofs().ByName("kind"))
	return 1 << field.Number(), string(field.Name())
}
