package watching

import (
	"context"
	"time"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/node/internal/subsystem"
)

// plainIDsEvery is how often a node looks for secrets among the ids of its clients' records.
const plainIDsEvery = 2 * time.Second

// notePlainIDs logs each domain whose clients are named by a secret, which the data directory then has in plain text.
func (w *Watching) notePlainIDs(ctx context.Context) {
	if w.cfg.DataDir == "" || w.cfg.DataKeys.First() != "" {
		return
	}
	noted := map[string]bool{}
	subsystem.Every(ctx, plainIDsEvery, func() {
		applies := map[string]bool{}
		for _, d := range w.member.Store.State().Domains {
			clients := w.Customers.Of(w.member.Store.Policies(), w.member.Store.Records(), d.Name, w.cfg.Clock.Now())
			if !clients.Secret(clients.Attribute) || !clients.Table.HasClients(d.Name) {
				continue
			}
			applies[d.Name] = true
			if !noted[d.Name] {
				w.cfg.Log.Warn("clients are named by a secret, which data directories and backups store in plain text: "+
					"name them by a customer id, or set --data-key", "domain", d.Name, "attribute", clients.Attribute,
					condition.Until(plainIDs(d.Name)), condition.Note)
			}
		}
		for domain := range noted {
			if !applies[domain] {
				condition.End(w.cfg.Log, plainIDs(domain))
			}
		}
		noted = applies
	})
}

// plainIDs is the key of a domain's note in the list of troubles.
type plainIDs string
