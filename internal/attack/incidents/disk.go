package incidents

import (
	"encoding/json"
	"maps"
	"time"

	"github.com/weir-io/weir/internal/attack/detect"
	"github.com/weir-io/weir/internal/base/condition"
)

// The name and the format version of the state file.
const fileName, fileVersion = "incidents", 1

// stored is the content of the state file.
type stored struct {
	Board *board            `json:"board"`
	Saves map[string][]byte `json:"saves"`
}

// load takes the content of the state file. It is called before the Tracker is in use.
func (t *Tracker) load(content []byte) error {
	var s stored
	if err := json.Unmarshal(content, &s); err != nil || s.Board == nil || t.blind() {
		return err
	}
	if err := s.Board.unpack(); err != nil {
		return err
	}
	s.Board.Term = 0 // a restored cluster counts its terms anew, and the board of any leader is newer
	t.board = s.Board
	maps.Copy(t.saves, s.Saves)
	return nil
}

// store writes the incidents and the baselines to the state file, without those of domains that have long been idle.
func (t *Tracker) store() {
	if t.file == nil {
		return
	}
	t.storing.Lock()
	defer t.storing.Unlock()
	var s stored
	if !t.blind() {
		t.mu.Lock()
		s = stored{t.board, maps.Clone(t.saves)}
		t.mu.Unlock()
	}
	now := time.Unix(0, t.cfg.Clock.Now())
	maps.DeleteFunc(s.Saves, func(_ string, saved []byte) bool { return now.Sub(detect.SavedAt(saved)) > keepFor })
	content, err := json.Marshal(s)
	if err != nil {
		t.cfg.Logger.Warn("incidents were not saved", "err", err, condition.Every(time.Minute))
		return
	}
	t.file.Save(content)
}
