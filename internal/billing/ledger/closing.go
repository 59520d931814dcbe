package ledger

import (
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// ClosingTime returns when the last of some billed totals of the period [Closed] becomes final. It reports false if all
// are final.
func ClosingTime(rows []*weirv1.LedgerRow) (latest time.Time, pending bool) {
	for _, row := range rows {
		if row.GetBilled().GetClosedAt() != "" {
			continue
		}
		_, text, _ := strings.Cut(row.GetBilled().GetName(), " ")
		closes, err := time.Parse(time.RFC3339, text)
		if err == nil && closes.After(latest) {
			latest = closes
		}
	}
	return latest, !latest.IsZero()
}

// TimeRequest returns a request whose response has the time of the node in closed_until. It reads only one partition, and
// needs no other right than an export of the domain does.
func TimeRequest(domain string) *weirv1.GetLedgerRequest {
	return &weirv1.GetLedgerRequest{Domain: domain, Period: ClosedSince("1s"), Cursor: cursor(bucket.Partitions-1, ""), Limit: 1}
}
