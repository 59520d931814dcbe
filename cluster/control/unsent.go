package control

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/controlmsg"
	"github.com/weir-io/weir/cluster/internal/heal"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// unsentLag is for how long hits count as unsent after their owners have acknowledged them. A reader of the ledger may
// have asked an owner just before.
const unsentLag = 2 * time.Second

// unsent is the latest stretch of time in which the process had hits that no owner had acknowledged.
type unsent struct {
	// since is when the stretch began, or 0 if there was none. seen is when it was last known to go on.
	since, seen int64
}

// watchUnsentLocked brings p.unsent up to date. mu is held.
func (p *Plane) watchUnsentLocked(now int64) {
	switch u := &p.unsent; {
	case !p.core.Heal().Idle() && u.since == 0:
		u.since, u.seen = now-int64(time.Second), now
	case !p.core.Heal().Idle():
		u.seen = now
	case now-u.seen > int64(unsentLag):
		*u = unsent{}
	}
}

// Unsent returns from when on this node may have admitted hits that their owners lack, or 0. left is false if the owners
// have acknowledged them in the last seconds.
func (c Copies) Unsent() (since int64, left bool) {
	p := c.plane
	p.mu.Lock()
	defer p.mu.Unlock()
	p.watchUnsentLocked(p.Now().Now)
	return p.unsent.since, !p.core.Heal().Idle()
}

// Bequeath returns the hits that no owner has acknowledged, encoded for [Copies.Inherit], or nil if there are none. It is
// called after the plane is closed.
func (c Copies) Bequeath() ([]byte, error) {
	p := c.plane
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.Now()
	chunks := p.core.Heal().Bequeath(now, p.cfg.Self)
	if len(chunks) == 0 {
		return nil, nil
	}
	return controlmsg.MarshalDelivery(&heal.Delivery{Sent: now.Now, Chunks: chunks})
}

// Inherit takes over the hits that an earlier process of this node has admitted since a time and has not delivered. If
// that process has crashed, it has had further ones. Inherit is called before the plane starts.
func (c Copies) Inherit(hits []byte, since int64, crashed bool) error {
	saved, err := decodeUnsent(hits)
	lostSince := int64(0)
	if crashed || err != nil {
		lostSince = since
	}
	p := c.plane
	p.mu.Lock()
	defer p.mu.Unlock()
	p.core.Heal().Inherit(saved.Chunks, lostSince)
	p.unsent = unsent{since, p.Now().Now}
	return err
}

// InheritLoss tells all owners of hits that an earlier process of this node may have lost. It is called after Inherit, and
// before the plane starts.
func (c Copies) InheritLoss(loss bucket.Loss) {
	p := c.plane
	p.mu.Lock()
	defer p.mu.Unlock()
	p.core.Heal().InheritLoss(loss)
}

// decodeUnsent returns an empty delivery with its error.
func decodeUnsent(hits []byte) (heal.Delivery, error) {
	if len(hits) == 0 {
		return heal.Delivery{}, nil
	}
	var n weirv1.Note
	if err := proto.Unmarshal(hits, &n); err != nil {
		return heal.Delivery{}, err
	}
	m, err := controlmsg.Decode(&n)
	if err != nil {
		return heal.Delivery{}, err
	}
	d, ok := m.(*heal.Delivery)
	if !ok {
		return heal.Delivery{}, fmt.Errorf("it holds a %T, and no hits", m)
	}
	return *d, nil
}
