package limiter

import (
	"cmp"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

// A reservation names what an allowed request took: a version (1 byte), then for each
// charge the key's hash (16 bytes), the receipt (8), the hits, and the rule after its
// length. Charges of a fixed cost are left out: that cost is known.
const (
	reservationVersion = 1
	maxReserved        = 15   // charges of a reservation
	maxReservation     = 2048 // bytes; a rule takes at most 100
)

// A reservation has more fields within its rules.
const (
	fieldSkipped protowire.Number = 2040 // in a turn: the Skipped of the status, in nanoseconds
	fieldIssued  protowire.Number = 2041 // in the last rule: when the reservation was made, in milliseconds
	fieldOwed    protowire.Number = 2042 // the estimate of a peek, whose charge has 0 hits
	fieldTerm    protowire.Number = 2043 // see appendTerms
	fieldDay     protowire.Number = 2044 // of a metered charge
	fieldNonce   protowire.Number = 2045 // in the last rule: it makes the MAC, which identifies the reservation, unique
	fieldCost    protowire.Number = 2046 // begins every rule: a byte of flags, and the attribute of the limit's cost
	fieldSeal    protowire.Number = 2047 // ends the last rule: the request's domain, and the MAC of all bytes before it

	fieldHead = 3 // bytes of the tag and length of either
)

// The flags of fieldCost.
const (
	costKnown    = 1 << iota // always set
	costSent                 // the request had the attribute; otherwise it cost its hits
	costShadow               // the limit is of a shadow policy
	costTracked              // the owner has a record of the reservation
	costOnShare              // the hits were taken on rights, and not by the owner
	costDeferred             // the owner learns of the reservation later, from the node that has decided
	costTurn                 // the reservation is a turn, which can only be given back
	costUnpriced             // the limit bills by a cost that the request lacked
)

// settles reports whether a settlement can change what a request costs a limit.
func settles(l *policy.CompiledLimit) bool {
	return !l.Cost.Fixed && !countsPermits(l)
}

// reserved reports whether a reservation or a turn has the charge.
// The ledger books the hits of a shadow also if its limit had no room for them.
func (s *LimitStatus) reserved(turn bool) bool {
	kept := settles(s.Limit) || (turn && !countsPermits(s.Limit))
	return kept && !s.borrowed && (s.Allowed || !s.Shadow || s.day != 0)
}

// reservedSize returns the most bytes that a charge of a limit takes in a reservation, without its series and its
// rule's terms.
func reservedSize(l *policy.CompiledLimit, peek bool) int {
	const head = 16 + 8 + binary.MaxVarintLen32 + 2
	var buf [128]byte
	optional := 0
	if l.Rule.Meter.Days != 0 {
		optional = 2 + protowire.SizeVarint(bucket.MaxDay)
	}
	if peek {
		optional += 2 + binary.MaxVarintLen32
	}
	return head + optional + len(appendTerms(nil, l, nil)) + fieldHead + 1 + len(l.Cost.Attribute) + len(bucket.AppendRule(buf[:0], l.Rule)) -
		seriesSize(l.Rule.Series) - termsSize(l.Rule)
}

// termsSize returns the bytes of what a client's record adds to a rule: its terms and the span of its limit.
func termsSize(rule *bucket.Rule) int {
	var buf [96]byte
	return len(rule.AppendTerms(buf[:0]))
}

func seriesSize(series uint32) int {
	if series == 0 {
		return 0
	}
	return 2 + protowire.SizeVarint(uint64(series))
}

// trackingSize returns the most bytes of fieldIssued and of the series of some limits. A reservation that has no room
// for them does without.
func trackingSize(limits int) int {
	return 2 + binary.MaxVarintLen64 + limits*(2+binary.MaxVarintLen32)
}

// open returns what makes the owners keep a reservation until it is settled.
func (i *issuer) open(metered bool) *bucket.Extra {
	i.opens.Reservation = i.reservationID()
	// A record at a node that decides without the owner pays off if the reservation can be cancelled, or could be billed twice.
	i.opens.Deferred = i.request.ReservationID != "" || metered
	i.settlesAsReserved = metered
	return &i.opens
}

// meetsMeteredLimit reports whether one of the limits of b.choice is metered.
func (b *Batch) meetsMeteredLimit() bool {
	for i := range b.choice.Winners {
		limits := b.choice.Winners[i].Limits
		for j := range limits {
			if limits[j].Rule.Meter.Days != 0 {
				return true
			}
		}
	}
	return false
}

// sealSize returns the bytes of fieldNonce and fieldSeal.
func sealSize(domain string) int { return 2 + 8 + fieldHead + len(domain) + macSize }

// AppendReservation appends what [Limiter.Settle] needs to know of an allowed request that
// was to be reserved: opaque to clients, signed, at most 2 KiB. A request that no limit applies to
// has an empty reservation, which can be settled too.
func (v *Verdict) AppendReservation(dst []byte) []byte { return v.appendToken(dst, false) }

// appendToken appends a reservation or a turn.
func (v *Verdict) appendToken(dst []byte, turn bool) []byte {
	first, last := len(dst), len(v.Limits)-1
	for last >= 0 && !v.Limits[last].reserved(turn) {
		last--
	}
	dst = append(dst, reservationVersion)
	r := v.issuer.request
	var buf [320]byte
	for i := range v.Limits {
		s := &v.Limits[i]
		if !s.reserved(turn) {
			continue
		}
		receipt, hits, peek := s.Receipt, s.Hits, r != nil && r.Peek
		if peek {
			receipt, hits = 0, 0
		}
		if ownerFailed(s.Degraded) && s.Degraded != bucket.Memory {
			receipt = 0 // taken elsewhere than at the owner, who could not give it back
		}
		dst = binary.BigEndian.AppendUint64(dst, s.Hash.Hi)
		dst = binary.BigEndian.AppendUint64(dst, s.Hash.Lo)
		dst = binary.BigEndian.AppendUint64(dst, uint64(receipt))
		dst = binary.AppendUvarint(dst, uint64(hits))
		rule := buf[:0]
		if r != nil {
			rule = appendTerms(s.appendCost(rule, r, v.issuer.opens.Deferred && settles(s.Limit), turn), s.Limit, r.Attributes)
		}
		rule = bucket.AppendRule(rule, v.issuer.fitted(s.Limit.Rule))
		if r != nil && s.day != 0 {
			rule = protowire.AppendVarint(protowire.AppendTag(rule, fieldDay, protowire.VarintType), uint64(s.day))
		}
		if turn && s.Skipped != 0 {
			rule = protowire.AppendVarint(protowire.AppendTag(rule, fieldSkipped, protowire.VarintType), uint64(s.Skipped))
		}
		if peek {
			rule = protowire.AppendVarint(protowire.AppendTag(rule, fieldOwed, protowire.VarintType), uint64(s.Hits))
		}
		if r != nil && i == last {
			if issued := time.Duration(v.issuer.issued); issued != 0 {
				rule = protowire.AppendVarint(protowire.AppendTag(rule, fieldIssued, protowire.VarintType), uint64(issued.Milliseconds()))
			}
			nonce := cmp.Or(v.issuer.opens.Reservation, rand.Uint64())
			rule = protowire.AppendFixed64(protowire.AppendTag(rule, fieldNonce, protowire.Fixed64Type), nonce)
			rule = protowire.AppendTag(rule, fieldSeal, protowire.BytesType)
			rule = append(append(rule, byte(len(r.Domain)+macSize)), r.Domain...)
			return v.issuer.sign(append(binary.AppendUvarint(dst, uint64(len(rule)+macSize)), rule...), first)
		}
		dst = append(binary.AppendUvarint(dst, uint64(len(rule))), rule...)
	}
	return dst
}

// fitted returns a rule as the reservation has room for it.
func (i *issuer) fitted(rule *bucket.Rule) *bucket.Rule {
	if i.issued != 0 || (rule.Series == 0 && termsSize(rule) == 0) {
		return rule
	}
	short := rule.With(rule.Limit)
	var plain bucket.Rule
	short.Series, short.Terms, short.Limit.Span = 0, plain.Terms, plain.Limit.Span
	return short
}

// appendCost appends fieldCost of a charge of r. deferrable is the Deferred of the charge's Extra.
func (s *LimitStatus) appendCost(b []byte, r *Request, deferrable, turn bool) []byte {
	name, flags := s.Limit.Cost.Attribute, byte(costKnown)
	if s.Limit.Cost.Weights != nil || slices.ContainsFunc(r.Attributes, func(a policy.Attribute) bool { return a.Key == name }) {
		flags |= costSent
	}
	if s.Shadow {
		flags |= costShadow
	}
	if turn {
		flags |= costTurn
	} else if !r.hasOwnHits() && s.Limit.Unpriced(r.Attributes) {
		flags |= costUnpriced
	}
	if s.Tracked {
		flags |= costTracked
	}
	if s.Receipt != 0 && ownerFailed(s.Degraded) && s.Degraded != bucket.Memory {
		flags |= costOnShare
	}
	if deferrable && ownerFailed(s.Degraded) && s.Degraded != bucket.Memory {
		flags |= costDeferred
	}
	return append(append(protowire.AppendTag(b, fieldCost, protowire.BytesType), byte(1+len(name)), flags), name...)
}

// A taken is one charge of a reservation, with the hits that were taken.
type taken struct {
	bucket.Charge
	receipt   bucket.Receipt
	attribute string           // that says what a request costs the limit; "" for none
	flags     byte             // of fieldCost
	weights   document.Weights // if it has some, attribute is the name of their unit
	amounts   [document.MaxWeights]document.Decimal
	// estimate is what the charge costs unless a settlement names its cost. It equals Hits, except after a peek.
	estimate int64
	// nonce and issued are those of fieldNonce and fieldIssued, or 0.
	nonce  uint64
	issued int64
	// skipped is that of fieldSkipped, or 0.
	skipped time.Duration
}

// parseReservation reads what AppendReservation wrote. It reports false for a reservation that was edited.
func parseReservation(b []byte, snapshot *policy.Snapshot) (charges []taken, ok bool) {
	if len(b) == 0 || len(b) > maxReservation || b[0] != reservationVersion {
		return nil, false
	}
	if len(b) == 1 { // no limit has applied
		return nil, true
	}
	if !authentic(b, snapshot) {
		return nil, false
	}
	mac := b[len(b)-macSize:]
	for b = b[1:]; len(b) > 0; {
		if len(b) < 26 || len(charges) == maxReserved {
			return nil, false
		}
		c := taken{receipt: bucket.Receipt(binary.BigEndian.Uint64(b[16:]))}
		c.Hash = bucket.Hash{Hi: binary.BigEndian.Uint64(b), Lo: binary.BigEndian.Uint64(b[8:])}
		hits, n := binary.Uvarint(b[24:])
		if n <= 0 || hits > bounds.MaxHits {
			return nil, false
		}
		b, c.Hits, c.estimate = b[24+n:], int64(hits), int64(hits)
		rule, n := protowire.ConsumeBytes(b)
		if n < 0 || !c.readRule(rule) {
			return nil, false
		}
		b, charges = b[n:], append(charges, c)
	}
	last := charges[len(charges)-1]
	if last.nonce == 0 { // its settlement could not be told from a repetition
		return nil, false
	}
	for i := range charges {
		c := &charges[i]
		c.Extra = onceBy(mac)
		c.Extra.Unused, c.Extra.Skipped = c.flags&costTurn != 0, c.skipped
		c.Extra.Issued, c.Extra.OnShare = last.issued, c.flags&costOnShare != 0 && last.issued != 0
		if last.issued == 0 { // its day still tells the owner whether it would recognise a repetition
			c.Extra.Issued = int64(c.Day) * int64(24*time.Hour)
		}
		if c.flags&(costTracked|costDeferred) != 0 {
			c.Extra.Reservation, c.Extra.Deferred = last.nonce, c.flags&costDeferred != 0
		}
	}
	return charges, true
}

// readRule reads the rule of a charge, and reports whether a node can have written it.
func (c *taken) readRule(b []byte) bool {
	rule, err := bucket.ReadRule(b)
	if err != nil || rule.Limit.Algorithm == bucket.Concurrency {
		return false
	}
	cost, _ := protowire.ConsumeBytes(b[fieldHead-1:])
	if len(cost) == 0 {
		return false
	}
	rule.Yields = true // a later request may have changed the numbers, inline or by a client's record, under the same version
	c.Rule, c.flags, c.attribute = rule, cost[0], string(cost[1:])
	for len(b) > 0 {
		field, _, size := protowire.ConsumeField(b) // ReadRule has checked them
		switch field {
		case fieldTerm:
			c.readTerm(b[fieldHead:size])
		case fieldOwed:
			owed, _ := protowire.ConsumeVarint(b[protowire.SizeTag(field):])
			c.estimate = int64(owed)
		case fieldSkipped:
			skipped, _ := protowire.ConsumeVarint(b[protowire.SizeTag(field):])
			c.skipped = time.Duration(skipped)
		case fieldDay:
			day, _ := protowire.ConsumeVarint(b[protowire.SizeTag(field):])
			c.Day = int32(day)
		case fieldNonce:
			nonce, _ := protowire.ConsumeFixed64(b[protowire.SizeTag(field):])
			c.nonce = max(nonce, 1)
		case fieldIssued:
			issued, _ := protowire.ConsumeVarint(b[protowire.SizeTag(field):])
			c.issued = int64(issued) * int64(time.Millisecond)
		}
		b = b[size:]
	}
	return true
}
