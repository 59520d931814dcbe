package migrate

import (
	"errors"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The fields of a Command of 0215ba2.
const (
	commandInit     = 1 // an InitCluster, as today
	commandPolicies = 2 // a change
	commandTable    = 3 // a whole table
)

// A change is the message ChangePolicies of 0215ba2.
type change struct {
	documents []*weirv1.Document // field 1; no text empties the domain
	ifVersion *uint64            // 2; the version of the whole cluster
	actor     string             // 3
	reason    string             // 4
	time      int64              // 5
	seed      bool               // 6
}

func decodeChange(b []byte) (*change, error) {
	c := new(change)
	return c, eachField(b, func(field protowire.Number, n uint64, content []byte) error {
		switch field {
		case 1:
			d := new(weirv1.Document)
			c.documents = append(c.documents, d)
			return proto.Unmarshal(content, d)
		case 2:
			c.ifVersion = &n
		case 3:
			c.actor = string(content)
		case 4:
			c.reason = string(content)
		case 5:
			c.time = int64(n)
		case 6:
			c.seed = n != 0
		}
		return nil
	})
}

// translateCommand returns the entry that does to a state what a command of 0215ba2 did, nil if no entry is
// needed. Tables are left out: that release kept no counts over a total stop, and the first table of a
// cluster starts every key unused, as it did.
func translateCommand(st *state.State, command []byte) (entry []byte, err error) {
	err = eachField(command, func(field protowire.Number, _ uint64, content []byte) (err error) {
		switch field {
		case commandInit:
			entry = command
		case commandPolicies:
			entry, err = translateChange(st, content)
		case commandTable:
		default:
			err = errors.New("it is no command")
		}
		return err
	})
	return entry, err
}

func translateChange(st *state.State, message []byte) ([]byte, error) {
	c, err := decodeChange(message)
	if err != nil || c.ifVersion != nil && *c.ifVersion != uint64(st.Version) {
		return nil, err
	}
	policies := &weirv1.ChangePolicies{Seed: c.seed}
	for _, d := range c.documents {
		policies.Documents = append(policies.Documents, &weirv1.StoredDocument{
			Domain: d.GetDomain(), Packed: state.Pack(d.GetText()).Bytes(), File: d.GetFile(), Untracked: d.GetText() == "",
		})
	}
	return proto.Marshal(&weirv1.Command{
		Kind:   &weirv1.Command_Policies{Policies: policies},
		Origin: &weirv1.Origin{Actor: c.actor, ChangeReason: c.reason, TimeNanos: c.time},
	})
}

// eachField calls visit with each field of a message: with its value if it is a number, else with its content.
func eachField(b []byte, visit func(field protowire.Number, n uint64, content []byte) error) error {
	for len(b) > 0 {
		field, kind, size := protowire.ConsumeField(b)
		if size < 0 {
			return protowire.ParseError(size)
		}
		_, _, tag := protowire.ConsumeTag(b)
		var n uint64
		var content []byte
		switch kind {
		case protowire.VarintType:
			n, _ = protowire.ConsumeVarint(b[tag:])
		case protowire.BytesType:
			content, _ = protowire.ConsumeBytes(b[tag:])
		}
		if err := visit(field, n, content); err != nil {
			return err
		}
		b = b[size:]
	}
	return nil
}
