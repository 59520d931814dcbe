// By hand: generated code allocates for every charge (ADR 0005).

package wire

import (
	"errors"
	"fmt"
	"math"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/ring"
)

// Bounds of a frame.
const (
	MaxBytes   = 1 << 20 // of a message
	MaxCharges = 8192
	MaxLimits  = 2048
)

// A Kind is what an item asks of the owner. The numbers are those of the wire protocol.
type Kind uint8

// The kinds.
const (
	Take     Kind = iota + 1 // all charges or none
	Peek                     // say whether all would fit
	Refund                   // give back what was taken, by its receipts
	Reset                    // make the buckets fresh keys'
	Release                  // free a permit, by its receipt
	Withdraw                 // give back what was taken on rights, by its receipts
	Cancel                   // give back what an earlier item took, or keep it from taking
)

// HasStatuses reports whether the answer to a decided item of the kind has a status for each charge.
func (k Kind) HasStatuses() bool { return k <= Refund || k == Withdraw }

// Undo returns the kind of item that gives back what a take took, by the statuses of its answer, and
// copies their receipts. It returns 0 if nothing was taken.
func Undo(statuses []bucket.Status, receipts []bucket.Receipt) (k Kind) {
	for i := range statuses {
		s := &statuses[i]
		switch receipts[i] = s.Receipt; {
		case s.Degraded != 0 && s.Degraded != bucket.Memory: // hits without a receipt may still be booked
			k = Withdraw
		case s.Receipt != 0 && k == 0:
			k = Refund
		}
	}
	return k
}

// A Via says what a receiver does with an item whose partition it does not own. The numbers are
// those of the wire protocol.
type Via uint8

// The ways.
const (
	Direct   Via = iota // name the owner
	OnRights            // decide on the rights that it holds
	PassOn              // send it to the owner, once, and pass the answer back
)

// A Ref names an item that the same process sent earlier.
type Ref struct {
	Frame Number
	Place uint32
}

// An Ask is what an item wants done with its charges.
type Ask struct {
	Kind    Kind
	Via     Via
	Cancels Ref // of a Cancel, which has the charges of that item
}

// An Item is the charges of one request at one owner, decided together.
type Item struct {
	Ask
	Hop        time.Duration // the longest it may wait at this hop
	First, End int32         // its charges are those of the frame from First to before End
}

// A Number names a frame of one sending process for one receiving process. Numbers rise.
type Number uint64

// A Header holds the fields of a frame other than its limits and items.
type Header struct {
	Number Number
	Done   Number     // frames up to this number are answered or given up
	Epoch  ring.Epoch // of the table it was routed by
	Hop    time.Duration
	Sent   time.Duration // by the sender's monotonic clock since its boot
}

// A Frame is a message as it was read.
type Frame struct {
	Header
	Items    []Item // each has at least one charge
	Charges  []bucket.Charge
	Receipts []bucket.Receipt // one a charge: what a refund or a release gives back, or what a take on rights got
	Cancels  int              // how many items are cancels that were not looked up yet
	Traces   []Trace          // in the order of their items

	limits []*bucket.Rule
}

// An Encoder writes frames. Begin, then Add for each item, then Append.
type Encoder struct {
	limits, items []byte
	places        map[*bucket.Rule]uint32
	charges       int
	extras        int // is about the bytes that the extras of charges take
	traces        []byte
	traced        int
	last          *bucket.Rule // of the charge before, and its place: neighbours often share it
	lastPlace     uint32
}

// Begin starts a frame.
func (e *Encoder) Begin() {
	if e.places == nil {
		e.places = map[*bucket.Rule]uint32{}
	}
	clear(e.places)
	e.limits, e.items, e.charges, e.last = e.limits[:0], e.items[:0], 0, nil
	e.traces, e.traced, e.extras = e.traces[:0], 0, 0
}

// Fits reports whether the frame has room for one more item.
func (e *Encoder) Fits(charges []bucket.Charge) bool {
	return e.charges == 0 || e.charges+len(charges) <= MaxCharges && len(e.places)+len(charges) <= MaxLimits && e.extras < MaxBytes/16
}

// Add appends an item. hop is how long it may wait if that is less than the frame's,
// else 0; receipts has one for each charge, or is nil.
func (e *Encoder) Add(ask Ask, hop time.Duration, charges []bucket.Charge, receipts []bucket.Receipt) {
	receipt := func(i int) bucket.Receipt {
		if receipts == nil {
			return 0
		}
		return receipts[i]
	}
	size := 2 // kind
	if ask.Via != Direct {
		size += 2
	}
	if ask.Kind == Cancel {
		size += 2 + protowire.SizeVarint(uint64(ask.Cancels.Frame)) + protowire.SizeVarint(uint64(ask.Cancels.Place))
	}
	if hop > 0 {
		size += 1 + protowire.SizeVarint(micros(hop))
	}
	for i := range charges {
		size += protowire.SizeTag(2) + protowire.SizeBytes(e.sizeCharge(&charges[i], receipt(i)))
	}
	b := append(e.items, bytes6)
	b = protowire.AppendVarint(b, uint64(size))
	b = append(b, varint1, byte(ask.Kind))
	for i := range charges {
		b = e.appendCharge(append(b, bytes2), &charges[i], receipt(i))
	}
	if ask.Via != Direct {
		b = append(b, varint3, byte(ask.Via))
	}
	if hop > 0 {
		b = protowire.AppendVarint(append(b, varint4), micros(hop))
	}
	if ask.Kind == Cancel {
		b = protowire.AppendVarint(append(b, varint5), uint64(ask.Cancels.Frame))
		b = protowire.AppendVarint(append(b, varint6), uint64(ask.Cancels.Place))
	}
	e.items = b
	e.charges += len(charges)
}

// sizeCharge returns the bytes of a charge without its length, and gives its limit a
// place in the frame.
func (e *Encoder) sizeCharge(c *bucket.Charge, receipt bucket.Receipt) int {
	size := 18 + 1 + protowire.SizeVarint(uint64(e.place(c.Rule)))
	if c.Hits != 0 {
		size += 1 + protowire.SizeVarint(uint64(c.Hits))
	}
	if c.Shadow {
		size += 2
	}
	if receipt != 0 {
		size += 9
	}
	if c.Intent != bucket.Ask {
		size += 2
	}
	if c.Leave != 0 {
		size += 2
	}
	if c.OwnerOnly {
		size += 3
	}
	if c.Converts {
		size += 3
	}
	if c.CheckID != 0 {
		size += 10
	}
	if c.CheckAge != 0 {
		size += 2 + protowire.SizeVarint(micros(c.CheckAge))
	}
	if c.CheckDigest != 0 {
		size += 2 + protowire.SizeVarint(uint64(c.CheckDigest))
	}
	if c.Day != 0 {
		size += 1 + protowire.SizeVarint(uint64(c.Day))
	}
	if c.Extra != nil {
		size += 2 + protowire.SizeVarint(c.Extra.Once) + protowire.SizeBytes(len(c.Extra.Name))
		var room [80]byte
		size += len(appendReservation(room[:0], c.Extra))
	}
	return size
}

// appendReservation appends the fields of a charge that opens or settles a reservation, waits, or is a late report.
func appendReservation(b []byte, x *bucket.Extra) []byte {
	if x.Reservation != 0 {
		b = protowire.AppendVarint(append(b, varint12), x.Reservation)
	}
	if x.Issued != 0 {
		b = protowire.AppendVarint(append(b, varint13), uint64(x.Issued))
	}
	if x.OnShare {
		b = append(b, varint14, 1)
	}
	if x.Deferred {
		b = append(b, varint15, 1)
	}
	if x.Age != 0 {
		b = protowire.AppendVarint(protowire.AppendTag(b, 16, protowire.VarintType), uint64(x.Age))
	}
	if x.Quiet {
		b = append(protowire.AppendTag(b, 17, protowire.VarintType), 1)
	}
	if x.MaxWait != 0 {
		b = protowire.AppendVarint(protowire.AppendTag(b, 20, protowire.VarintType), micros(x.MaxWait))
	}
	if x.Unused {
		b = append(protowire.AppendTag(b, 21, protowire.VarintType), 1)
	}
	if x.Skipped != 0 {
		b = protowire.AppendVarint(protowire.AppendTag(b, 22, protowire.VarintType), uint64(x.Skipped))
	}
	return b
}

func (e *Encoder) appendCharge(b []byte, c *bucket.Charge, receipt bucket.Receipt) []byte {
	b = protowire.AppendVarint(b, uint64(e.sizeCharge(c, receipt)))
	b = protowire.AppendFixed64(append(b, fixed1), c.Hash.Hi)
	b = protowire.AppendFixed64(append(b, fixed2), c.Hash.Lo)
	b = protowire.AppendVarint(append(b, varint3), uint64(e.place(c.Rule)))
	if c.Hits != 0 {
		b = protowire.AppendVarint(append(b, varint4), uint64(c.Hits))
	}
	if c.Shadow {
		b = append(b, varint5, 1)
	}
	if receipt != 0 {
		b = protowire.AppendFixed64(append(b, fixed6), uint64(receipt))
	}
	if c.Intent != bucket.Ask {
		b = append(b, varint7, byte(c.Intent))
	}
	if c.Day != 0 {
		b = protowire.AppendVarint(append(b, varint8), uint64(c.Day))
	}
	if c.Extra != nil {
		b = protowire.AppendVarint(append(b, varint9), c.Extra.Once)
		b = protowire.AppendString(append(b, bytes10), c.Extra.Name)
		e.extras += len(c.Extra.Name) + 40
	}
	if c.Leave != 0 {
		b = append(b, varint11, c.Leave)
	}
	if c.Extra != nil {
		b = appendReservation(b, c.Extra)
	}
	if c.OwnerOnly {
		b = append(protowire.AppendTag(b, 25, protowire.VarintType), 1)
	}
	if c.CheckID != 0 {
		b = protowire.AppendFixed64(protowire.AppendTag(b, 26, protowire.Fixed64Type), c.CheckID)
	}
	if c.CheckAge != 0 {
		b = protowire.AppendVarint(protowire.AppendTag(b, 27, protowire.VarintType), micros(c.CheckAge))
	}
	if c.CheckDigest != 0 {
		b = protowire.AppendVarint(protowire.AppendTag(b, 28, protowire.VarintType), uint64(c.CheckDigest))
	}
	if c.Converts {
		b = append(protowire.AppendTag(b, 29, protowire.VarintType), 1)
	}
	return b
}

// place returns where a limit stands in the frame's list, and writes it there first.
func (e *Encoder) place(r *bucket.Rule) uint32 {
	if r == e.last {
		return e.lastPlace
	}
	at, ok := e.places[r]
	if !ok {
		at = uint32(len(e.places))
		e.places[r] = at
		var buf [160]byte
		e.limits = protowire.AppendBytes(append(e.limits, bytes5), bucket.AppendRule(buf[:0], r))
	}
	e.last, e.lastPlace = r, at
	return at
}

// Size returns about how many bytes Append appends, no fewer.
func (e *Encoder) Size() int { return len(e.limits) + len(e.items) + len(e.traces) + headerBytes }

// headerBytes is the most that the numbers of a header take.
const headerBytes = 5 * (1 + 10)

// Append appends the whole frame.
func (e *Encoder) Append(b []byte, h *Header) []byte {
	b = protowire.AppendVarint(append(b, varint1), uint64(h.Number))
	b = protowire.AppendVarint(append(b, varint2), uint64(h.Epoch))
	b = protowire.AppendVarint(append(b, varint3), micros(h.Hop))
	b = protowire.AppendVarint(append(b, varint4), micros(h.Sent))
	b = append(append(b, e.limits...), e.items...)
	b = protowire.AppendVarint(append(b, varint7), uint64(h.Done))
	return append(b, e.traces...)
}

// errMalformed is wrapped by all errors of reading.
var errMalformed = errors.New("malformed")

// Read reads a message into f, whose memory is reused. Limits come from rules. After an
// error f is of no use.
func (f *Frame) Read(b []byte, rules *bucket.RuleReader) error {
	f.Header, f.Items, f.Charges, f.Receipts, f.limits = Header{}, f.Items[:0], f.Charges[:0], f.Receipts[:0], f.limits[:0]
	f.Cancels, f.Traces = 0, f.Traces[:0]
	if len(b) > MaxBytes {
		return fmt.Errorf("%w frame: %d bytes are more than %d", errMalformed, len(b), MaxBytes)
	}
	// Items name limits by place: those are read first, wherever they stand.
	err := walk(b, func(num protowire.Number, v field) error { return f.readHeader(num, v, rules) })
	if err == nil {
		err = walk(b, func(num protowire.Number, v field) error {
			if num == 6 && v.raw != nil {
				return f.readItem(v.raw)
			}
			if num == 8 && v.raw != nil {
				f.readTrace(v.raw)
			}
			return nil
		})
	}
	if err != nil {
		return fmt.Errorf("frame: %w", err)
	}
	for i := range f.Items {
		if hop := &f.Items[i].Hop; *hop == 0 || *hop > f.Hop {
			*hop = f.Hop
		}
	}
	return nil
}

func (f *Frame) readHeader(num protowire.Number, v field, rules *bucket.RuleReader) error {
	switch {
	case num == 5 && v.raw != nil:
		if len(f.limits) == MaxLimits {
			return fmt.Errorf("%w: more than %d limits", errMalformed, MaxLimits)
		}
		rule, err := rules.Read(v.raw)
		if err != nil {
			return err
		}
		f.limits = append(f.limits, rule)
	case v.raw != nil:
	case num == 1:
		f.Number = Number(v.n)
	case num == 2:
		f.Epoch = ring.Epoch(v.n)
	case num == 3:
		f.Hop = duration(v.n)
	case num == 4:
		f.Sent = duration(v.n)
	case num == 7:
		f.Done = Number(v.n)
	}
	return nil
}

func (f *Frame) readItem(b []byte) error {
	it := Item{First: int32(len(f.Charges))}
	for len(b) > 0 {
		num, v, n := next(b)
		if n < 0 {
			return errMalformed
		}
		b = b[n:]
		switch {
		case num == 2 && v.raw != nil:
			if len(f.Charges) == MaxCharges {
				return fmt.Errorf("%w: more than %d charges", errMalformed, MaxCharges)
			}
			if err := f.readCharge(v.raw); err != nil {
				return err
			}
		case v.raw != nil:
		case num == 1:
			it.Kind = Kind(min(v.n, math.MaxUint8))
		case num == 3:
			it.Via = Via(min(v.n, math.MaxUint8))
		case num == 4:
			it.Hop = duration(v.n)
		case num == 5:
			it.Cancels.Frame = Number(v.n)
		case num == 6:
			it.Cancels.Place = uint32(min(v.n, math.MaxUint32))
		}
	}
	it.End = int32(len(f.Charges))
	if it.Kind < Take || it.Kind > Cancel || it.Via > PassOn || it.First == it.End {
		return fmt.Errorf("%w: an item of kind %d via %d with %d charges", errMalformed, it.Kind, it.Via, it.End-it.First)
	}
	if it.Kind == Cancel {
		if ref := it.Cancels; ref.Frame == 0 || ref.Frame >= f.Number || ref.Place >= MaxCharges {
			return fmt.Errorf("%w: frame %d cancels item %d of frame %d", errMalformed, f.Number, ref.Place, ref.Frame)
		}
		f.Cancels++
	} else {
		it.Cancels = Ref{}
	}
	f.Items = append(f.Items, it)
	return nil
}

func (f *Frame) readCharge(b []byte) error {
	var c bucket.Charge
	var extra bucket.Extra
	var limit, receipt uint64
	for len(b) > 0 {
		num, v, n := next(b)
		if n < 0 {
			return errMalformed
		}
		b = b[n:]
		switch {
		case num == 10 && len(v.raw) <= bucket.MaxName:
			extra.Name = string(v.raw)
		case v.raw != nil:
		case num == 1:
			c.Hash.Hi = v.n
		case num == 2:
			c.Hash.Lo = v.n
		case num == 3:
			limit = v.n
		case num == 4:
			c.Hits = int64(min(v.n, math.MaxUint32))
		case num == 5:
			c.Shadow = v.n != 0
		case num == 6:
			receipt = v.n
		case num == 7:
			c.Intent = bucket.Intent(min(v.n, math.MaxUint8))
		case num == 8:
			c.Day = int32(min(v.n, bucket.MaxDay))
		case num == 9:
			extra.Once = v.n
		case num == 11:
			c.Leave = uint8(min(v.n, 100))
		case num == 12:
			extra.Reservation = v.n
		case num == 13:
			extra.Issued = int64(min(v.n, math.MaxInt64))
		case num == 14:
			extra.OnShare = v.n != 0
		case num == 15:
			extra.Deferred = v.n != 0
		case num == 16:
			extra.Age = time.Duration(min(v.n, math.MaxInt64))
		case num == 17:
			extra.Quiet = v.n != 0
		case num == 20:
			extra.MaxWait = min(duration(v.n), bucket.MaxPeriod)
		case num == 21:
			extra.Unused = v.n != 0
		case num == 22:
			extra.Skipped = time.Duration(min(v.n, uint64(bucket.MaxPeriod)))
		case num == 25:
			c.OwnerOnly = v.n != 0
		case num == 26:
			c.CheckID = v.n
		case num == 27:
			c.CheckAge = min(duration(v.n), bucket.MaxPeriod)
		case num == 28:
			c.CheckDigest = uint32(v.n)
		case num == 29:
			c.Converts = v.n != 0
		}
	}
	if extra != (bucket.Extra{}) {
		c.Extra = new(extra)
	}
	if c.Intent > bucket.Renew {
		return fmt.Errorf("%w: a charge with intent %d", errMalformed, c.Intent)
	}
	if limit >= uint64(len(f.limits)) {
		return fmt.Errorf("%w: a charge of limit %d of %d", errMalformed, limit, len(f.limits))
	}
	c.Rule = f.limits[limit]
	f.Charges, f.Receipts = append(f.Charges, c), append(f.Receipts, bucket.Receipt(receipt))
	return nil
}
