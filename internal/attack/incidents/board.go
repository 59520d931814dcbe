package incidents

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"hash/maphash"
	"time"

	"google.golang.org/protobuf/proto"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The states of an incident.
const (
	Open      = "open"
	Ended     = "ended" // of a proposal too
	Dismissed = "false"
)

// The topics name the form of their messages too.
const (
	sampleTopic = "incidents.sample.1" // the number of members, and a sample
	boardTopic  = "incidents.board.1"  // nothing, and a board
	handTopic   = "incidents.hand.1"   // a board, and no answer
	saveTopic   = "incidents.save.1"   // a domain, a line feed and what its detector has saved, and no answer
	savedTopic  = "incidents.saved.1"  // a domain, and what its detector has saved
	orderTopic  = "incidents.order.1"  // an order, and the leader's outcome
)

// A board is the incidents as the leader has last judged them. It is not changed once it is made.
type board struct {
	Term    uint64               `json:"term"`
	Serial  uint64               `json:"serial"`
	Judged  time.Time            `json:"judged"`
	Missing []string             `json:"missing"`
	Quiet   map[string]time.Time `json:"quiet"` // until when the subjects of a false incident are quiet, by its id
	Packed  [][]byte             `json:"incidents"`

	incidents []*weirv1.Incident
	sums      []uint64 // a hash of each incident
}

var seed = maphash.MakeSeed()

func decodeBoard(text []byte) (*board, error) {
	b := &board{}
	if err := json.Unmarshal(text, b); err != nil {
		return nil, err
	}
	return b, b.unpack()
}

func (b *board) unpack() error {
	for _, packed := range b.Packed {
		m := &weirv1.Incident{}
		if err := proto.Unmarshal(packed, m); err != nil {
			return err
		}
		b.incidents, b.sums = append(b.incidents, m), append(b.sums, maphash.Bytes(seed, packed))
	}
	return nil
}

func (t *Tracker) current() *board {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.board
}

// adopt takes a board if it is newer than this node's.
func (t *Tracker) adopt(b *board) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if cmp.Or(cmp.Compare(b.Term, t.board.Term), cmp.Compare(b.Serial, t.board.Serial)) > 0 {
		t.board = b
		t.news.Send()
	}
}

func (t *Tracker) answerBoard(context.Context, []byte) ([]byte, error) {
	return json.Marshal(t.current())
}

func (t *Tracker) takeBoard(_ context.Context, text []byte) ([]byte, error) {
	b, err := decodeBoard(text)
	if err == nil {
		t.adopt(b)
	}
	return nil, err
}

// takeSave keeps what a detector has saved. The saves of domains without a document give way first.
func (t *Tracker) takeSave(_ context.Context, text []byte) ([]byte, error) {
	domain, saved, _ := bytes.Cut(text, []byte("\n"))
	policies := t.cfg.Policies()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.saves[string(domain)] = bytes.Clone(saved)
	for t.savedBytesLocked() > t.cfg.Memory/8 {
		worst, most := "", int64(-1)
		for name, s := range t.saves {
			size := int64(len(s))
			if !policies.Has(name) {
				size += maxMemory
			}
			if size > most {
				worst, most = name, size
			}
		}
		delete(t.saves, worst)
	}
	return nil, nil
}

func (t *Tracker) savedBytesLocked() (sum int64) {
	const entry = 256 // bytes of a name and its place in the map
	for _, s := range t.saves {
		sum += int64(len(s)) + entry
	}
	return sum
}

func (t *Tracker) answerSave(_ context.Context, domain []byte) ([]byte, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.saves[string(domain)], nil
}
