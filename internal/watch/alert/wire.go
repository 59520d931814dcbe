package alert

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"time"

	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/watch/notify"
)

// The topics name the form of their messages too.
var (
	askTopic  = fanout.LegacyTopic("alerts.ask.1", packedJSON[question](), packedJSON[answer]())
	handTopic = fanout.LegacyTopic("alerts.hand.1", packedJSON[state](), fanout.Empty())
)

// A question asks a member for its readings.
type question struct {
	Asker string `json:"asker"`
	Leads bool   `json:"leads"` // the asker is the leader
	Has   uint64 `json:"has"`   // the serial of its state
	// Fresh asks for readings as of now, and for no state.
	Fresh bool `json:"fresh,omitempty"`
}

type answer struct {
	Leads    bool     `json:"leads"`
	Readings readings `json:"readings"`
	Silences silences `json:"silences,omitempty"`
	// Notes are sent with fresh readings.
	Notes *Notes `json:"notes,omitempty"`
	// State is sent if it is newer than the asker's, or if the member has made it.
	State *state `json:"state,omitempty"`
	// Listeners are the receivers that fail to take this member's notices of quotas.
	Listeners []notify.Status `json:"listeners,omitempty"`
}

// A state is all that the next judge needs. It is not changed once it is made.
type state struct {
	Serial    uint64          `json:"serial"` // above that of each state that its judge has seen
	Judge     string          `json:"judge"`
	Judged    time.Time       `json:"judged"`
	Heard     []string        `json:"heard"` // the members whose answers it has taken in
	Roll      roll            `json:"roll"`
	Verdict   verdict         `json:"verdict"`
	Told      json.RawMessage `json:"told,omitempty"` // the state of the notifier
	Receivers []notify.Status `json:"receivers"`
	Silences  silences        `json:"silences,omitempty"`
	// Listeners are the receivers that fail to take the notices of some member.
	Listeners []notify.Status `json:"listeners,omitempty"`
	// Restored is set if the state was read from a data directory, and no judge has gone on from it.
	Restored bool `json:"restored,omitempty"`
	// Resumed is when a judge last went on from a restored state.
	Resumed time.Time `json:"resumed,omitzero"`
}

// Messages above packFrom bytes are compressed, which keeps the largest far below the 4 MiB that members take.
const (
	packFrom    = 256 << 10
	maxUnpacked = 32 << 20
)

// packedJSON returns the codec of pack and unpack.
func packedJSON[T any]() fanout.Codec[*T] {
	return fanout.Codec[*T]{
		Encode: func(message *T) ([]byte, error) { return pack(message) },
		Decode: func(packed []byte) (*T, error) {
			message := new(T)
			return message, unpack(packed, message)
		},
	}
}

// pack returns a message as JSON, compressed if it is long.
func pack(message any) ([]byte, error) {
	text, err := json.Marshal(message)
	if err != nil || len(text) <= packFrom {
		return text, err
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write(text) // a buffer takes all
	err = w.Close()
	return packed.Bytes(), err
}

func unpack(packed []byte, message any) error {
	if bytes.HasPrefix(packed, []byte("{")) {
		return json.Unmarshal(packed, message)
	}
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return err
	}
	return json.NewDecoder(io.LimitReader(r, maxUnpacked)).Decode(message)
}
