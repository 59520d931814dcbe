package alert

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"

	"github.com/weir-io/weir/internal/base/condition"
)

// saveSoon asks keepSaved to look at the state.
func (a *Alerter) saveSoon() {
	select {
	case a.changed <- struct{}{}:
	default:
	}
}

// keepSaved writes the state to the data directory until ctx ends. It has its own goroutine, so that a slow disk
// delays no alert.
func (a *Alerter) keepSaved(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-a.changed:
			a.save()
		}
	}
}

// save writes the state, unless only its serial and time have changed.
func (a *Alerter) save() {
	if a.file == nil {
		return
	}
	a.saving.Lock()
	defer a.saving.Unlock()
	a.mu.Lock()
	s := *a.state
	if a.own {
		s = *a.ownStateLocked()
	}
	s.Silences = a.silences
	a.mu.Unlock()
	essence, _ := json.Marshal([]any{s.Verdict, s.Roll.Down, s.Told, s.Silences}) // if it fails, so does pack
	if bytes.Equal(essence, a.saved) {
		return
	}
	content, err := pack(&s)
	if err != nil {
		a.cfg.Logger.Warn("the state of alerts was not saved", "err", err, condition.Repeats)
	} else if a.file.Save(content) {
		a.saved = essence
	}
}

// restore takes the state that an earlier process has saved. Pending alerts begin again, since nobody has seen
// whether their conditions held meanwhile.
func (a *Alerter) restore(content []byte) error {
	s := &state{}
	if err := unpack(content, s); err != nil {
		return err
	}
	for _, instances := range s.Verdict.Active {
		maps.DeleteFunc(instances, func(_ labels, one active) bool { return !one.Firing })
	}
	s.Restored, s.Roll.Unheard, s.Receivers = true, nil, nil
	a.state, a.silences = s, s.Silences
	return nil
}
