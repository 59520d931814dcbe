package recordcmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	fieldpatch "github.com/weir-io/weir/internal/policy/patch"
	"github.com/weir-io/weir/internal/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// maxDropped is how many clients a warning about dropped fields names.
const maxDropped = 20

// A difference is what a file changes in the record of one client.
type difference struct {
	Domain  string   `json:"domain"`
	ID      string   `json:"id"`
	Created bool     `json:"created,omitempty"`
	Removed bool     `json:"removed,omitempty"`
	Changes []string `json:"changes,omitempty"`
}

// compare returns how some changes would alter the records that the cluster has now. It calls keepEnds for each.
func (c *clientApplyCmd) compare(ctx context.Context, changes []*weirv1.RecordChange, given map[records.Position]bool) ([]difference, error) {
	present, err := c.presentRecords(ctx, given)
	if err != nil {
		return nil, err
	}
	var all []difference
	for _, change := range changes {
		if name := change.GetRemoveClient(); name != nil {
			all = append(all, difference{Domain: name.GetDomain(), ID: name.GetName(), Removed: true})
			continue
		}
		keepEnds(change, present)
		at, next, err := recordAfter(change, present)
		if err != nil {
			return nil, fmt.Errorf("client %q: %w", at.Name, err)
		}
		d := difference{Domain: at.Domain, ID: at.Name, Created: present[at] == nil, Changes: fieldpatch.Changes(present[at], next)}
		if d.Created || len(d.Changes) > 0 {
			all = append(all, d)
		}
		present[at] = next
	}
	return all, nil
}

// presentRecords returns the records of the domains that the files name.
func (c *clientApplyCmd) presentRecords(ctx context.Context, given map[records.Position]bool) (map[records.Position]*records.Client, error) {
	present, domains := map[records.Position]*records.Client{}, map[string]bool{}
	ids := map[records.Position]string{} // by their digests
	for at := range given {
		domains[at.Domain] = true
		ids[records.Position{Domain: at.Domain, Name: credential.Digest(at.Name)}] = at.Name
	}
	for domain := range domains {
		err := eachRecord(ctx, &c.Flags, nodes.Service.GetClients, &weirv1.GetRecordsRequest{Domain: domain}, func(raw []byte) error {
			record, err := records.ParseClient(raw)
			if err != nil {
				return err
			}
			record.ID = cmp.Or(ids[records.Position{Domain: domain, Name: record.ID}], record.ID)
			if at := (records.Position{Domain: domain, Name: record.ID}); given[at] {
				present[at] = record
			}
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("read the present records: %w", err)
		}
	}
	return present, nil
}

// keepEnds takes a tier or an access that stays the same out of a patch, where it would cancel its end.
func keepEnds(change *weirv1.RecordChange, present map[records.Position]*records.Client) {
	fields, at, err := fieldpatch.Parse(change.GetClientFields())
	was := present[at]
	if err != nil || was == nil {
		return
	}
	for name, value := range map[string]string{"tier": was.Tier, "access": was.Access} {
		if fields[name] == value && !fields.Has(name+"_until") {
			delete(fields, name)
		}
	}
	change.What = &weirv1.RecordChange_ClientFields{ClientFields: fieldpatch.Encode(fields)}
}

// recordAfter returns the record that a client has after a change, as far as that does not depend on the policies.
func recordAfter(change *weirv1.RecordChange, present map[records.Position]*records.Client) (records.Position, *records.Client, error) {
	if text := change.GetClientFields(); text != nil {
		fields, at, err := fieldpatch.Parse(text)
		if err != nil {
			return at, nil, err
		}
		if fields.RepeatsStart(present[at]) {
			fields = fields.WithoutSubscription()
		}
		next, err := fields.Apply(present[at], time.Now())
		return at, next, err
	}
	next, err := records.ParseClient(change.GetClient())
	if err != nil {
		return records.Position{}, nil, err
	}
	at := records.Position{Domain: next.Domain, Name: next.ID}
	if was := present[at]; was != nil { // these stay in a record that is replaced
		grants := maps.Collect(maps.All(next.Grants))
		maps.Copy(grants, was.Grants)
		next.Grants = grants
		blocked := was.InForce(time.Now().UnixNano())
		if next.Access == "" && blocked.Access == "block" && (blocked.AccessUntil == nil || blocked.AccessUntil.After(time.Now())) {
			next.Access, next.AccessUntil = blocked.Access, blocked.AccessUntil
		}
		if next.Start == nil {
			next.Start = was.Start
		}
		if next.Imported == nil {
			next.Imported = was.Imported
		}
	}
	return at, next, nil
}

// printDifferences prints the result of a dry run.
func printDifferences(s *console.Streams, all []difference) error {
	if s.JSON {
		return s.PrintJSON(map[string]any{"dry_run": true, "clients": append([]difference{}, all...)})
	}
	for _, d := range all {
		outcome := "changed"
		if d.Created {
			outcome = "created"
		} else if d.Removed {
			outcome = "removed"
		}
		s.Printf("%s/%s: %s\n", d.Domain, d.ID, outcome)
		for _, line := range d.Changes {
			s.Printf("  %s\n", line)
		}
	}
	s.Printf("dry run: %s would change\n", console.Counted(len(all), "record"))
	return nil
}

// warnOfDropped names the fields that the records had and the files lack.
func warnOfDropped(s *console.Streams, all []difference) {
	clients := 0
	for _, d := range all {
		dropped := slices.DeleteFunc(slices.Clone(d.Changes), func(line string) bool { return !strings.HasPrefix(line, "- ") })
		if len(dropped) == 0 {
			continue
		}
		if clients++; clients <= maxDropped {
			s.Warn("%s/%s loses %s", d.Domain, d.ID, strings.ReplaceAll(strings.Join(dropped, ", "), "- ", ""))
		}
	}
	if clients > 0 {
		s.Warn("the files drop fields of %s: --merge keeps those, and --dry-run lists all changes", console.Counted(clients, "client"))
	}
}
