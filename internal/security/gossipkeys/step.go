package gossipkeys

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/weir-io/weir/internal/security/keyring"
)

// A step is one round of a rotation. Each begins when all members have taken the one before, so every member's
// first key is always in the file of every other.
//
// A member obeys only the rotation that claimed it last. Of two rotations that both get past install, one has
// therefore installed everywhere before the other claimed anywhere, and can change nothing once the other installs.
type step string

const (
	claim   step = "claim"   // check that the file can be changed, and obey no other rotation
	install step = "install" // decrypt with the new key too
	use     step = "use"     // encrypt with it
	drop    step = "drop"    // forget all others
)

// An order asks a member to take a step.
type order struct {
	Rotation string      `json:"rotation"`
	Step     step        `json:"step"`
	Key      keyring.Key `json:"key"`     // zero in claim
	Members  []string    `json:"members"` // that were claimed; empty in claim
}

// maxOrder bounds an order, in bytes. The ids of 1024 members fit.
const maxOrder = 128 << 10

// byHand says how to rotate without this package.
const byHand = "make the file and its directory writable for the node, or rotate by editing the files, each step on " +
	"all nodes before the next: add a line from `openssl rand -base64 32`, move it to the top, delete the other lines"

var (
	errOvertaken = errors.New("another rotation has begun, or the node has restarted")
	errEdited    = errors.New("its file of keys was changed during the rotation")
)

// Answer takes one step of [Rotate] at the node self, whose table has the given members. The answer is empty if the
// step was taken, and else says why not.
func (f *File) Answer(question []byte, self string, members []string) []byte {
	var o order
	if len(question) > maxOrder || json.Unmarshal(question, &o) != nil || o.Rotation == "" {
		return []byte("the request is malformed")
	}
	if !slices.Contains(members, self) {
		return []byte("it is not in its own table: wait until it is ready")
	}
	for _, id := range members {
		if o.Step != claim && !slices.Contains(o.Members, id) {
			return fmt.Appendf(nil, "it knows a member %s that the rotation would leave out", id)
		}
	}
	if err := f.take(&o); err != nil {
		return []byte(err.Error())
	}
	return nil
}

// take starts from the file and not from the keys in force, since another node may have written it.
func (f *File) take(o *order) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if o.Step != claim && o.Rotation != f.rotation {
		return errOvertaken
	}
	keys, err := f.read()
	if err != nil {
		return err
	}
	next, err := o.apply(keys)
	if err != nil {
		return err
	}
	if o.Step == claim {
		err = f.writable()
	} else {
		err = f.write(next)
	}
	if err != nil {
		return fmt.Errorf("%w: %s", err, byHand)
	}
	f.rotation = o.Rotation
	f.useLocked(next)
	return nil
}

// apply returns the keys after the step. Taking a step twice changes nothing.
func (o *order) apply(keys []keyring.Key) ([]keyring.Key, error) {
	at := slices.Index(keys, o.Key)
	switch o.Step {
	case claim, install:
		if at < 0 && len(keys) == keyring.MaxKeys {
			return nil, fmt.Errorf("its file has %d keys, and no room for another: delete those that are first on no node", len(keys))
		}
		if o.Step == claim || at >= 0 {
			return keys, nil
		}
		return append(keys, o.Key), nil
	case use:
		if at < 0 {
			return nil, errEdited
		}
		return slices.Concat(keys[at:at+1], keys[:at], keys[at+1:]), nil
	case drop:
		if at != 0 {
			return nil, errEdited
		}
		return keys[:1], nil
	}
	return nil, fmt.Errorf("it does not know the step %.32q", o.Step)
}
