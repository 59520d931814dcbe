package state

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/membership/lineage"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// A state is written as a magic line, records and a checksum of all before it: raft's
// snapshots and the last-good bundle are such files. A record is its kind, the length of
// its payload as a varint, and the payload. Records of unknown kinds are kept as they
// are, so that an older version reads what a newer one wrote and loses nothing of it.
// The number in the line is format.State.
const magic = "weir state 1\n"

// The kinds of records.
const (
	recordPosition  = 1  // two uint64, big-endian: index of the newest entry, policy version
	recordIdentity  = 2  // an InitCluster, with the cluster's name as its id
	recordDomain    = 3  // a StoredDomain, one each, sorted by name
	recordRevision  = 4  // a StoredRevision, the oldest first
	recordTable     = 5  // a StoredTable
	recordEntry     = 6  // a StoredEntry, in the order of the log
	recordClient    = 7  // a client's record as JSON, by domain and id
	recordList      = 8  // a list as JSON, by domain and name
	recordEmergency = 9  // a StoredEmergency, by name
	recordRollout   = 10 // a StoredRollout, by domain
	recordInline    = 15 // a PinInlineHash, unless none was pinned
	recordWarm      = 16 // a Warm, by domain
	recordAudit     = 19 // a StoredAudit
	recordCallers   = 20 // a StoredPrincipals, unless there never were any
	recordRegions   = 21 // a StoredRegions, unless there never were any
	recordPast      = 30 // a storedPast as JSON, behind all clients
	recordSpending  = 50 // the entries of all checkpoints, unless there never was one
	recordHashed    = 51 // State.Hashed as a big-endian uint64, unless it is 0
)

// A record is one of a kind that this version does not know.
type record struct {
	kind    byte
	payload []byte
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var errDamaged = errors.New("checksum or frame is wrong: it is damaged or cut short")

// Encode writes a state down. Equal states give equal bytes.
func (st *State) Encode() ([]byte, error) {
	b := []byte(magic)
	put := func(kind byte, payload []byte) {
		b = append(b, kind)
		b = binary.AppendUvarint(b, uint64(len(payload)))
		b = append(b, payload...)
	}
	put(recordPosition, binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, st.Index), uint64(st.Version)))
	var failed error
	message := func(kind byte, m proto.Message) {
		payload, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("encode record of kind %d: %w", kind, err))
			return
		}
		put(kind, payload)
	}
	st.eachMessage(message)
	text := func(kind byte, v any) {
		payload, err := json.Marshal(v)
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("encode record of kind %d: %w", kind, err))
			return
		}
		put(kind, payload)
	}
	for c := range st.Records.Clients("") {
		text(recordClient, c)
	}
	st.eachPast(text)
	for l := range st.Records.Lists("") {
		text(recordList, l)
	}
	if st.Spending != nil {
		put(recordSpending, st.encodeSpending())
	}
	if st.Hashed != 0 {
		put(recordHashed, binary.BigEndian.AppendUint64(nil, st.Hashed))
	}
	members, rows := TableToProto(st.Table)
	message(recordTable, &weirv1.StoredTable{
		Epoch: uint64(st.Table.Epoch), MembersEpoch: uint64(st.Table.MembersEpoch), Members: members, Rows: rows, Protocol: st.Protocol,
	})
	if failed != nil {
		return nil, failed
	}
	for _, r := range st.foreign {
		put(r.kind, r.payload)
	}
	return sum(b), nil
}

// eachMessage calls message for the records that stand between the position and the clients, in their order.
func (st *State) eachMessage(message func(kind byte, m proto.Message)) {
	if st.Founded() {
		message(recordIdentity, &weirv1.InitCluster{ClusterId: st.Identity.Name(), Secret: st.Identity.Secret[:]})
	}
	if st.InlineHash != InlineUnpinned {
		message(recordInline, st.InlineHash.proto())
	}
	for _, d := range st.Domains {
		message(recordDomain, d.proto())
	}
	for _, r := range st.History {
		message(recordRevision, &weirv1.StoredRevision{Revision: r.Proto(false), ChangeId: r.ID[:]})
	}
	for _, e := range st.Unknown {
		message(recordEntry, &weirv1.StoredEntry{Index: e.Index, Version: uint64(e.Version), Entry: e.Raw})
	}
	for _, e := range st.Emergencies {
		message(recordEmergency, e)
	}
	for _, r := range st.Rollouts {
		message(recordRollout, r)
	}
	for _, domain := range slices.Sorted(maps.Keys(st.Warm)) {
		message(recordWarm, &weirv1.Warm{Domain: domain, TimeNanos: st.Warm[domain]})
	}
	if st.Principals.Version > 0 {
		message(recordCallers, st.principalsProto())
	}
	if st.Regions != nil {
		message(recordRegions, st.Regions)
	}
	if st.Audit != nil {
		message(recordAudit, st.storedAudit())
	}
}

func (d *Domain) proto() *weirv1.StoredDomain {
	m := &weirv1.StoredDomain{Dropped: uint64(d.Dropped), Texts: make([]*weirv1.StoredDocument, len(d.Texts))}
	for i, t := range d.Texts {
		m.Texts[i] = &weirv1.StoredDocument{
			Domain: d.Name, Packed: []byte(t.Text.packed), File: t.File, Version: uint64(t.Version), Actor: t.Actor, ChangeReason: t.Reason, TimeNanos: t.Time, LimitHistory: []byte(t.LimitHistory),
			LimitBirths: []byte(t.LimitBirths), Untracked: t.Untracked, Calendars: t.Calendars,
		}
	}
	return m
}

func (st *State) addDomain(m *weirv1.StoredDomain) error {
	if len(m.GetTexts()) == 0 {
		return errDamaged
	}
	d := &Domain{Name: m.GetTexts()[0].GetDomain(), Dropped: bucket.PolicyVersion(m.GetDropped()), Texts: make([]*Version, len(m.GetTexts()))}
	for i, t := range m.GetTexts() {
		d.Texts[i] = versionOf(t)
		st.textBytes += len(t.GetPacked()) + textOverhead
	}
	if n := len(st.Domains); n > 0 && st.Domains[n-1].Name >= d.Name {
		return errors.New("domains are not sorted by name")
	}
	st.Domains = append(st.Domains, d)
	return nil
}

func versionOf(t *weirv1.StoredDocument) *Version {
	return &Version{
		Text: TextOf(t), File: t.GetFile(), Version: bucket.PolicyVersion(t.GetVersion()), Actor: t.GetActor(), Reason: t.GetChangeReason(), Time: t.GetTimeNanos(), LimitHistory: string(t.GetLimitHistory()),
		LimitBirths: string(t.GetLimitBirths()), Untracked: t.GetUntracked(), Calendars: t.GetCalendars(),
	}
}

// sum appends the checksum of b.
func sum(b []byte) []byte {
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// Decode reads what State.Encode wrote. A state in the format of a newer release is refused as that.
func Decode(b []byte) (*State, error) {
	if err := format.CheckState(b); err != nil {
		return nil, err
	}
	if len(b) < len(magic)+crc32.Size || !bytes.HasPrefix(b, []byte(magic)) {
		return nil, errDamaged
	}
	body, sum := b[:len(b)-crc32.Size], b[len(b)-crc32.Size:]
	if crc32.Checksum(body, castagnoli) != binary.BigEndian.Uint32(sum) {
		return nil, errDamaged
	}
	st, known := New(), (*records.Table)(nil).Edit()
	for rest := body[len(magic):]; len(rest) > 0; {
		kind := rest[0]
		size, n := binary.Uvarint(rest[1:])
		if n <= 0 || size > uint64(len(rest)-1-n) {
			return nil, errDamaged
		}
		payload := rest[1+n : 1+n+int(size)]
		rest = rest[1+n+int(size):]
		if err := st.addRecord(kind, payload, known); err != nil {
			return nil, fmt.Errorf("record of kind %d: %w", kind, err)
		}
	}
	if n := known.Table(); n != nil {
		if clients, lists := n.Counts(); clients+lists > 0 || n.HasHistory() {
			st.Records = n
		}
	}
	st.catchUp()
	return st, nil
}

// addRecord puts one record into a state that is being read.
func (st *State) addRecord(kind byte, payload []byte, known *records.Edit) error {
	switch kind {
	case recordPosition:
		if len(payload) != 16 {
			return errDamaged
		}
		st.Index, st.Version = binary.BigEndian.Uint64(payload), bucket.PolicyVersion(binary.BigEndian.Uint64(payload[8:]))
	case recordIdentity:
		return addMessage(payload, &weirv1.InitCluster{}, st.addIdentity)
	case recordDomain:
		return addMessage(payload, &weirv1.StoredDomain{}, st.addDomain)
	case recordRevision:
		return addMessage(payload, &weirv1.StoredRevision{}, st.addRevision)
	case recordEntry:
		return addMessage(payload, &weirv1.StoredEntry{}, st.addEntry)
	case recordEmergency:
		e := &weirv1.StoredEmergency{}
		st.Emergencies = append(st.Emergencies, e)
		return proto.Unmarshal(payload, e)
	case recordRegions:
		st.Regions = &weirv1.StoredRegions{}
		return addMessage(payload, st.Regions, checkRegionKeys)
	case recordRollout:
		r := &weirv1.StoredRollout{}
		if err := proto.Unmarshal(payload, r); err != nil {
			return err
		}
		st.putRollout(r)
	case recordInline:
		return st.addInlineHash(payload)
	case recordWarm:
		return st.addWarm(payload)
	case recordSpending:
		return st.addSpending(payload)
	case recordHashed:
		return st.addHashed(payload)
	case recordCallers:
		return st.addPrincipals(payload)
	case recordAudit:
		return st.addAudit(payload)
	case recordClient:
		c, err := records.ParseClient(payload)
		if err != nil {
			return err
		}
		known.PutClient(c)
	case recordPast:
		return addPast(payload, known)
	case recordList:
		l, err := records.ParseList(payload)
		if err != nil {
			return err
		}
		known.PutList(l)
	case recordTable:
		return addMessage(payload, &weirv1.StoredTable{}, st.addTable)
	default:
		st.foreign = append(st.foreign, record{kind, payload})
	}
	return nil
}

// addMessage reads a record into m, and passes it to add.
func addMessage[M proto.Message](payload []byte, m M, add func(M) error) error {
	if err := proto.Unmarshal(payload, m); err != nil {
		return err
	}
	return add(m)
}

func (st *State) addIdentity(m *weirv1.InitCluster) error {
	if len(m.GetSecret()) != secretSize {
		return errDamaged
	}
	st.Identity = Identity{Secret: policy.Secret(m.GetSecret())}
	st.Identity.Cluster, st.Identity.Recovery = lineage.Split(m.GetClusterId())
	return nil
}

func (st *State) addRevision(m *weirv1.StoredRevision) error {
	st.History = append(st.History, revisionOf(m))
	return nil
}

func (st *State) addEntry(m *weirv1.StoredEntry) error {
	st.Unknown = append(st.Unknown, Entry{Index: m.GetIndex(), Version: bucket.PolicyVersion(m.GetVersion()), Raw: m.GetEntry()})
	return nil
}

func (st *State) addTable(m *weirv1.StoredTable) error {
	t, err := TableFromProto(ring.Epoch(m.GetEpoch()), m.GetMembers(), m.GetRows())
	if err != nil {
		return err
	}
	t.MembersEpoch = ring.Epoch(m.GetMembersEpoch())
	st.Table, st.Protocol = t, m.GetProtocol()
	return nil
}
