package detect

import "time"

// Round is the time between two judgements.
const Round = 10 * time.Second

// Config is what a Detector is made of.
type Config struct {
	Domain string
	Memory int64 // about the most bytes that it may hold; 0 means 256 MiB
}

// A Detector finds the attacks on one domain.
type Detector struct {
	cfg  Config
	held int64
}

// New returns a Detector that has learned nothing.
func New(cfg Config) *Detector { return &Detector{cfg: cfg} }

// Add notes a request. The Detector may keep its strings.
func (d *Detector) Add(e *Event) { d.held += int64(len(e.Path)) }

// Step judges the requests that were added up to now. It is called about every [Round]; rounds without requests
// and without open incidents may be left out. It returns the incidents that are open, and those that have just ended.
func (d *Detector) Step(now time.Time) []Incident { return nil }

// Quiet ends the open incidents of subjects, and raises none for them before until.
func (d *Detector) Quiet(subjects []Subject, until time.Time) {}

// Forget erases all that the Detector knows of a subject.
func (d *Detector) Forget(s Subject) {}

// Bytes returns about how much memory the Detector holds.
func (d *Detector) Bytes() int64 { return d.held }

// Save returns the baselines, the quiet subjects and the open incidents, for another Detector to go on with.
func (d *Detector) Save() []byte { return nil }

// Restore takes what [Detector.Save] returned.
func (d *Detector) Restore(saved []byte) error { return nil }
