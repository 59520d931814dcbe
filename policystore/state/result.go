package state

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/security/auth"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// A Result is what an entry gave: the versions after it.
type Result struct {
	PolicyVersion bucket.PolicyVersion
	Epoch         ring.Epoch
	Index         uint64 // up to which the log was applied then; 0 = not known
	refusal       weirv1.CommandResult_Refusal
	why           string

	PrincipalsVersion uint64
}

// The errors that Result.Err wraps. Nothing was changed.
var (
	ErrInvalid     = errors.New("the change is malformed")
	ErrStale       = errors.New("another change came first") // read again, then try
	ErrSeeded      = errors.New("the cluster has or had policies")
	ErrIdentity    = errors.New("the entry does not fit the cluster's identity")
	ErrUnknown     = errors.New("the entry is of an unknown kind")
	ErrQuarantined = errors.New("the entry broke the state machine")
	ErrRollout     = errors.New("the change conflicts with a rollout")
	ErrFollowed    = errors.New("the domain follows files")
	ErrAudit       = errors.New("the audit log cannot be written")
	ErrNotLeader   = errors.New("this node does not lead") // ask the node that does
)

// ErrNotKept is returned for a text that the history does not have any more.
var ErrNotKept = errors.New("the text of that version is not kept any more")

// refusals are the errors by the number that stands for each on the wire.
var refusals = [...]error{
	weirv1.CommandResult_REFUSAL_INVALID:     ErrInvalid,
	weirv1.CommandResult_REFUSAL_STALE:       ErrStale,
	weirv1.CommandResult_REFUSAL_SEEDED:      ErrSeeded,
	weirv1.CommandResult_REFUSAL_IDENTITY:    ErrIdentity,
	weirv1.CommandResult_REFUSAL_UNKNOWN:     ErrUnknown,
	weirv1.CommandResult_REFUSAL_QUARANTINED: ErrQuarantined,
	weirv1.CommandResult_REFUSAL_NOT_LEADER:  ErrNotLeader,
	weirv1.CommandResult_REFUSAL_ROLLOUT:     ErrRollout,

	weirv1.CommandResult_REFUSAL_NO_PRINCIPAL: auth.ErrNotFound,
	weirv1.CommandResult_REFUSAL_PRINCIPALS:   auth.ErrConflict,
	weirv1.CommandResult_REFUSAL_AUDIT:        ErrAudit,
	weirv1.CommandResult_REFUSAL_FOLLOWED:     ErrFollowed,
}

// A refusedError says in its own words why an entry changed nothing.
type refusedError struct {
	kind error
	why  string
}

func (e *refusedError) Error() string { return e.why }
func (e *refusedError) Unwrap() error { return e.kind }

// Err returns why the entry changed nothing, nil if it succeeded. The error
// wraps one of the errors above.
func (r Result) Err() error {
	if r.refusal == weirv1.CommandResult_REFUSAL_UNSPECIFIED {
		return nil
	}
	kind := ErrUnknown // of a newer version
	if r.refusal > 0 && int(r.refusal) < len(refusals) {
		kind = refusals[r.refusal]
	}
	return &refusedError{kind, r.why}
}

// Refuse returns the result of an entry that changed nothing. kind is one of the errors
// that Err wraps.
func (st *State) Refuse(kind error, format string, args ...any) Result {
	r := st.result()
	r.refusal, r.why = weirv1.CommandResult_Refusal(slices.Index(refusals[:], kind)), fmt.Sprintf(format, args...)
	return r
}

// Encode writes a result as nodes send it to each other.
func (r Result) Encode() ([]byte, error) {
	return proto.Marshal(&weirv1.CommandResult{
		PolicyVersion: uint64(r.PolicyVersion), Epoch: uint64(r.Epoch), Refusal: r.refusal, Refused: r.why,
		PrincipalsVersion: r.PrincipalsVersion, Index: r.Index,
	})
}

// DecodeResult reads what Result.Encode wrote.
func DecodeResult(b []byte) (Result, error) {
	var m weirv1.CommandResult
	if err := proto.Unmarshal(b, &m); err != nil {
		return Result{}, fmt.Errorf("decode the result of a change: %w", err)
	}
	return Result{
		PolicyVersion: bucket.PolicyVersion(m.GetPolicyVersion()), Epoch: ring.Epoch(m.GetEpoch()), refusal: m.GetRefusal(), why: m.GetRefused(),
		PrincipalsVersion: m.GetPrincipalsVersion(), Index: m.GetIndex(),
	}, nil
}
