package client

// This file tells the checks that are invalid by a mistake of the program from those that its callers have made invalid.

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/bounds"
)

// programFields matches the start of a refusal that names what only the program chooses. Callers choose keys and values.
var programFields = regexp.MustCompile(
	`^((domain|limit|limit\.(name|algorithm|count|period|burst|anchor|rate)|attributes\[\d+\]\.key|idempotency_key|reserve): ` +
		`|attributes: (there are more than|a request with an inline limit))`)

// errNeverAccepted marks the refusal of a credential with which the client has never learnt a policy. To serve requests all
// the same would leave the service without limits for good.
var errNeverAccepted = errors.New("nodes refuse the client's credential, and it has no rules to limit by")

// mistakeProblem is the body of the response to such a check. Only the program is told the cause.
const mistakeProblem = `{"type":"about:blank","title":"Internal server error","status":500,` +
	`"detail":"the rate limit of this service is misconfigured: its log has the cause"}` + "\n"

// isMistake reports whether a check was refused for a mistake of the program.
func isMistake(err error) bool {
	if errors.Is(err, errNeverAccepted) {
		return true
	}
	var carrier interface{ GRPCStatus() *status.Status }
	if !errors.As(err, &carrier) {
		return false
	}
	s := carrier.GRPCStatus()
	return s.Code() == codes.InvalidArgument && programFields.MatchString(s.Message())
}

// mistake returns the refusal that a node would give to a limit without a name or an algorithm, or nil. No [FailMode] decides
// such a request. l may be nil.
func (l *Limit) mistake() error {
	switch {
	case l == nil:
		return nil
	case !bounds.IsName(l.Name):
		return status.Errorf(codes.InvalidArgument, "limit.name: %q is not a name: use %s", l.Name, bounds.NameRule)
	case !slices.Contains(algorithmWords[1:], strings.ToLower(l.Algorithm)):
		return status.Error(codes.InvalidArgument, "limit.algorithm: is missing or unknown: give one of "+strings.Join(algorithmWords[1:], ", "))
	}
	return nil
}
