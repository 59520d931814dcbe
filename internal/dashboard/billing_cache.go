package dashboard

import (
	"sync"
	"time"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// billKept is for how long the further pages of Billing show the rows that the first one has read.
const billKept = 5 * time.Minute

// A readBill is the rows of one domain and period in the order of the page, with their sums. It is never changed.
type readBill struct {
	domain, period string
	at             time.Time
	rows           []*weirv1.BillingRow
	totals         []billingTotal
	marks          map[string]string
	notices        []string
	// erasures is the number of values that the node had erased before it read the rows.
	erasures uint64
}

// A billCache has the last bill that had several pages. Reading the ledger again for each page would take seconds, and
// rows could move between pages. It is safe for concurrent use.
type billCache struct {
	mu   sync.Mutex
	bill *readBill
	// drop frees the bill's memory.
	drop *time.Timer
}

// get returns nil unless the cache has a recent bill of that domain and period, since which no value was erased.
func (c *billCache) get(domain, period string, erasures uint64, now time.Time) *readBill {
	c.mu.Lock()
	defer c.mu.Unlock()
	if b := c.bill; b != nil && b.domain == domain && b.period == period && b.erasures == erasures && now.Sub(b.at) < billKept {
		return b
	}
	return nil
}

func (c *billCache) put(b *readBill) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bill = b
	if c.drop != nil {
		c.drop.Reset(billKept)
		return
	}
	c.drop = time.AfterFunc(billKept, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.bill = nil
	})
}
