package migrate

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// State 0 is the format of 0215ba2's snapshots and bundles: a line, records and a checksum. Its line is that
// of state 1, but its first record has 8 bytes instead of 16. A record is its kind, the length of its
// payload as a varint, and the payload.
const (
	state0Line = "weir state 1\n"
	state0Head = state0Line + "\x01\x08"
)

// The kinds of its records. Kind 6, the table, is left out as in translateCommand.
const (
	recordPosition = 1 // the index of the newest entry, big-endian
	recordIdentity = 2 // an InitCluster
	recordVersion  = 3 // a message whose field 1 is the policy version
	recordDocument = 4 // a Document, one for each domain that has policies
	recordChange   = 5 // a change whose documents have a version and no text; the last 256, the oldest first
)

var errDamaged = errors.New("it is damaged or cut short")

func isState0(b []byte) bool { return bytes.HasPrefix(b, []byte(state0Head)) }

// migrateState returns a state 0 in the format of this release.
func migrateState(old []byte) ([]byte, error) {
	st, err := decodeState0(old)
	if err != nil {
		return nil, err
	}
	return st.Encode()
}

// decodeState0 reads bytes that begin as a state 0.
func decodeState0(b []byte) (*state.State, error) {
	body, sum := b[:len(b)-crc32.Size], b[len(b)-crc32.Size:]
	if !isState0(body) || crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)) != binary.BigEndian.Uint32(sum) {
		return nil, errDamaged
	}
	r := reader{state: state.New(), newest: map[string]*state.Version{}}
	for rest := body[len(state0Line):]; len(rest) > 0; {
		payload, size := protowire.ConsumeBytes(rest[1:])
		if size < 0 {
			return nil, errDamaged
		}
		if err := r.add(rest[0], payload); err != nil {
			return nil, fmt.Errorf("record of kind %d: %w", rest[0], err)
		}
		rest = rest[1+size:]
	}
	r.makeDomains()
	return r.state, nil
}

// A reader collects the records of a state 0.
type reader struct {
	state  *state.State
	newest map[string]*state.Version // by domain
}

func (r *reader) add(kind byte, payload []byte) error {
	st := r.state
	switch kind {
	case recordPosition:
		if len(payload) != 8 {
			return errDamaged
		}
		st.Index = binary.BigEndian.Uint64(payload)
	case recordIdentity:
		var c weirv1.InitCluster
		if err := proto.Unmarshal(payload, &c); err != nil || len(c.GetSecret()) != len(st.Identity.Secret) {
			return errDamaged
		}
		st.Identity.Cluster = c.GetClusterId()
		copy(st.Identity.Secret[:], c.GetSecret())
	case recordVersion:
		return eachField(payload, func(field protowire.Number, n uint64, _ []byte) error {
			if field == 1 {
				st.Version = bucket.PolicyVersion(n)
			}
			return nil
		})
	case recordDocument:
		var d weirv1.Document
		if err := proto.Unmarshal(payload, &d); err != nil {
			return err
		}
		r.newest[d.GetDomain()] = &state.Version{
			Text: state.Pack(d.GetText()), File: d.GetFile(), Version: bucket.PolicyVersion(d.GetVersion()),
		}
	case recordChange:
		c, err := decodeChange(payload)
		if err != nil {
			return err
		}
		made := &state.Revision{Kind: weirv1.ChangeKind_CHANGE_KIND_POLICIES, Actor: c.actor, Reason: c.reason, Time: c.time}
		for _, d := range c.documents {
			made.Version, made.Domains = bucket.PolicyVersion(d.GetVersion()), append(made.Domains, d.GetDomain())
		}
		st.History = append(st.History, made)
	}
	return nil
}

// makeDomains gives each domain its newest text, with what the history says of the change that made it.
// Earlier texts were not kept.
func (r *reader) makeDomains() {
	history := r.state.History
	dropped := map[string]bucket.PolicyVersion{}
	for _, made := range slices.Backward(history) {
		for _, name := range made.Domains {
			if r.newest[name] == nil {
				r.newest[name] = &state.Version{Version: made.Version, Untracked: true} // it was emptied
			}
			if v := r.newest[name]; v.Version == made.Version {
				v.Actor, v.Reason, v.Time = made.Actor, made.Reason, made.Time
			} else {
				dropped[name] = max(dropped[name], made.Version)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.newest)) {
		d := &state.Domain{Name: name, Texts: []*state.Version{r.newest[name]}, Dropped: dropped[name]}
		if d.Dropped == 0 && len(history) > 0 { // any change before the history may have been one of this domain
			d.Dropped = max(min(history[0].Version, d.Newest().Version), 1) - 1
		}
		r.state.Domains = append(r.state.Domains, d)
	}
}
