package recordcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/watch/directory"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Clients is the command weir clients.
type Clients struct {
	Set      clientSetCmd      `cmd:"" set:"timeout=60s" help:"Change some fields of a client's record, or create it."`
	Grant    clientGrantCmd    `cmd:"" set:"timeout=60s" help:"Add credit to a quota of a client."`
	Withdraw clientWithdrawCmd `cmd:"" set:"timeout=60s" help:"Take credit back from a client."`
	Put      clientPutCmd      `cmd:"" set:"timeout=60s" help:"Write the whole record of a client."`
	Get      clientGetCmd      `cmd:"" help:"Print the record of a client."`
	List     clientListCmd     `cmd:"" help:"List clients that have a record."`
	Remove   clientRemoveCmd   `cmd:"" set:"timeout=60s" help:"Remove the record of a client."`
	Apply    clientApplyCmd    `cmd:"" set:"timeout=60s" help:"Write many records from JSON lines or a spreadsheet."`
}

// recordName is the domain and the name of a record, as DOMAIN NAME or with --domain.
type recordName struct {
	Words    []string `arg:"" name:"name" help:"DOMAIN and ID, or the id alone with --domain."`
	InDomain string   `name:"domain" placeholder:"NAME" help:"The domain, as an alternative to the argument."`
}

// split returns domain and name, and the words behind them.
func (n *recordName) split() (domain, name string, rest []string, err error) {
	words := n.Words
	if n.InDomain != "" {
		words = append([]string{n.InDomain}, words...)
	}
	if len(words) < 2 {
		return "", "", nil, console.Usage("name the domain and the record, as: shop-api acme")
	}
	return words[0], words[1], words[2:], nil
}

// alone returns domain and name if nothing may follow them.
func (n *recordName) alone() (domain, name string, err error) {
	domain, name, rest, err := n.split()
	if err == nil && len(rest) > 0 {
		err = console.Usage("%q is one argument too many", rest[0])
	}
	return domain, name, err
}

// changeRecords makes the changes of one record and prints the version that they made, and what has changed.
func changeRecords(ctx context.Context, s *console.Streams, flags *nodes.Flags, reason string, changes ...*weirv1.RecordChange) error {
	r, err := inTurn(ctx, flags, reason, changes)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(changes, allows) {
		s.Note("requests with access allow pass all policies, so a metered policy does not bill them")
	}
	for _, warning := range r.GetWarnings() {
		s.Warn("%s", warning)
	}
	for _, note := range r.GetNotes() {
		s.Note("%s", note)
	}
	if s.JSON {
		answer := map[string]any{"policy_version": r.GetPolicyVersion(), "records": 1}
		if r.GetCreated() || len(r.GetChanges()) > 0 {
			answer["created"], answer["changes"] = r.GetCreated(), append([]string{}, r.GetChanges()...)
		}
		if r.GetPeriod() != "" {
			answer["period"] = r.GetPeriod()
		}
		if len(r.GetAvailable()) > 0 {
			answer["available"] = r.GetAvailable()
		}
		return s.PrintJSON(answer)
	}
	outcome := "applied"
	if changes[0].GetClientFields() != nil && !r.GetCreated() && len(r.GetChanges()) == 0 {
		outcome = "unchanged"
	}
	s.Printf("%s: policy version %d\n", outcome, r.GetPolicyVersion())
	if r.GetCreated() {
		s.Printf("created: the client had no record\n")
	}
	for _, line := range r.GetChanges() {
		s.Printf("%s\n", line)
	}
	if r.GetPeriod() != "" {
		s.Printf("period: %s\n", r.GetPeriod())
	}
	for _, limit := range slices.Sorted(maps.Keys(r.GetAvailable())) {
		s.Printf("available: %d of %s\n", r.GetAvailable()[limit], limit)
	}
	return nil
}

type clientPutCmd struct {
	nodes.EachRegion
	recordName
	Tier    string            `placeholder:"NAME" help:"Value of client.tier for this client."`
	Access  string            `enum:"none,allow,block," default:"" placeholder:"WORD" help:"allow: no policy limits it; block: all its requests are denied; none: policies decide. Default: a block stays, otherwise none."`
	For     time.Duration     `placeholder:"TIME" help:"How long --access applies; default: forever."`
	Limit   []string          `sep:"none" placeholder:"POLICY/LIMIT:FIELD=VALUE" help:"Change a field of a limit for this client; repeat it for more."`
	Label   map[string]string `placeholder:"NAME=VALUE" help:"Value of client.label.NAME for this client; repeat it for more."`
	Expires string            `placeholder:"MOMENT" help:"When the record expires, such as 2027-01-31T00:00:00Z."`
	Note    string            `placeholder:"TEXT" help:"A free-text note."`
	Reason  string            `placeholder:"TEXT" help:"Reason to record in the history."`
	monthFlags
}

// Help is shown by --help.
func (clientPutCmd) Help() string {
	return `Replaces the whole record, so fields that you omit are cleared, and prints what it drops. Grants stay, and so does a block unless you give --access. weir clients set changes single fields. The id is the value of the attribute that identifies clients in the domain's document; by default that attribute is client.

Examples:

  weir clients put shop-api acme --tier gold --limit gold-reads/pace:rate=500/s
  weir clients put shop-api mallory --access block --for 1h --reason "credential stuffing"`
}

// Run writes the record.
func (c *clientPutCmd) Run(ctx context.Context, s *console.Streams) error {
	domain, id, err := c.alone()
	if err != nil {
		return err
	}
	record := records.Client{Domain: domain, ID: id, Tier: c.Tier, Access: c.Access, Labels: c.Label, Note: c.Note}
	record.Month.Day, record.Month.Zone = c.MonthDay, c.Zone
	if c.For != 0 {
		if c.Access == "" || c.Access == "none" {
			return console.Usage("--for says how long --access holds: give it allow or block, or let a limit end with weir clients set")
		}
		if record.AccessUntil, err = endAfter(ctx, &c.Flags, c.For); err != nil {
			return err
		}
	}
	if c.Expires != "" {
		at, err := filetext.DateOrTime(c.Expires)
		if err != nil {
			return console.Usage("--expires %v", err)
		}
		record.Expires = &at
	}
	for _, text := range c.Limit {
		if err := override(&record, text); err != nil {
			return err
		}
	}
	raw, err := json.Marshal(&record)
	if err == nil {
		_, err = records.ParseClient(raw)
	}
	if err != nil {
		return err
	}
	return changeRecords(ctx, s, &c.Flags, c.Reason, &weirv1.RecordChange{What: &weirv1.RecordChange_Client{Client: raw}})
}

// override reads POLICY/LIMIT:FIELD=VALUE into a record.
func override(record *records.Client, text string) error {
	target, change, ok := strings.Cut(text, ":")
	name, limit, named := strings.Cut(target, "/")
	field, value, given := strings.Cut(change, "=")
	if !ok || !named || !given {
		return console.Usage("--limit %q cannot be read: write it as gold-reads/pace:rate=500/s", text)
	}
	if record.Limits[name][limit] == nil {
		record.Limits.Put(name, limit, policy.LimitFields{})
	}
	record.Limits[name][limit][field] = value
	return nil
}

type clientGetCmd struct {
	nodes.Flags
	recordName
}

// Help is shown by --help.
func (clientGetCmd) Help() string {
	return `Prints the record as JSON, which weir clients apply takes.

Example:

  weir clients get shop-api acme`
}

// Run prints the record.
func (c *clientGetCmd) Run(ctx context.Context, s *console.Streams) error {
	domain, id, err := c.alone()
	if err != nil {
		return err
	}
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.GetClients, &weirv1.GetRecordsRequest{Domain: domain, Name: id})
	if err != nil {
		return err
	}
	return s.PrintJSON(json.RawMessage(r.GetRecords()[0]))
}

type getRecords = func(nodes.Service, context.Context, *weirv1.GetRecordsRequest, ...grpc.CallOption) (*weirv1.GetRecordsResponse, error)

// eachRecord calls use with all records that a request means, page by page.
func eachRecord(ctx context.Context, flags *nodes.Flags, get getRecords, in *weirv1.GetRecordsRequest, use func(raw []byte) error) error {
	for in.Limit = 1000; ; {
		r, err := nodes.Call(ctx, flags, get, in)
		if err != nil {
			return err
		}
		for _, raw := range r.GetRecords() {
			if err := use(raw); err != nil {
				return err
			}
		}
		if in.Cursor = r.GetNext(); in.Cursor == "" {
			return nil
		}
	}
}

type clientListCmd struct {
	nodes.Flags
	Domain   string `arg:"" optional:"" help:"Only this domain; default: all domains."`
	InDomain string `name:"domain" placeholder:"NAME" help:"The domain, as an alternative to the argument."`
	Tier     string `placeholder:"NAME" help:"Only clients of this tier."`
	Access   string `enum:"none,allow,block," default:"" placeholder:"WORD" help:"Only clients with this access: none, allow or block."`
	Prefix   string `placeholder:"TEXT" help:"Only clients whose id begins with this prefix."`
}

// Help is shown by --help.
func (clientListCmd) Help() string {
	return `With -o json it prints one record per line, which weir clients apply takes.

Example:

  weir clients list shop-api --access block`
}

// Run lists clients.
func (c *clientListCmd) Run(ctx context.Context, s *console.Streams) error {
	in := &weirv1.GetRecordsRequest{Domain: cmp.Or(c.InDomain, c.Domain), Tier: c.Tier, Access: c.Access, Prefix: c.Prefix}
	table := console.Table{Head: []string{"DOMAIN", "ID", "TIER", "ACCESS", "LIMITS", "VERSION", "NAME"}, TextLast: true}
	now, err := nodes.Now(ctx, &c.Flags)
	if err != nil {
		return err
	}
	err = eachRecord(ctx, &c.Flags, nodes.Service.GetClients, in, func(raw []byte) error {
		if s.JSON {
			s.PrintText(string(raw) + "\n")
			return nil
		}
		record, err := records.ParseClient(raw)
		if err != nil {
			return err
		}
		record = record.InForce(now.UnixNano())
		tier := cmp.Or(record.Tier, "-")
		if record.TierUntil != nil {
			tier += " until " + record.TierUntil.Format(time.RFC3339)
		}
		access := cmp.Or(record.Access, "none")
		if record.AccessUntil != nil {
			access += " until " + record.AccessUntil.Format(time.RFC3339)
		}
		table.Add(record.Domain, record.ID, tier, access, fmt.Sprint(len(record.Limits)), fmt.Sprint(record.Version),
			directory.Name(record.Labels, "-"))
		return nil
	})
	if err == nil && !s.JSON {
		table.Print(s.Out, "")
	}
	return err
}

type clientRemoveCmd struct {
	nodes.EachRegion
	recordName
	Reason string `placeholder:"TEXT" help:"Reason to record in the history."`
}

// Help is shown by --help.
func (clientRemoveCmd) Help() string {
	return `Afterwards, policies decide only by the attributes that the client's requests have. The client keeps its grants, its open period ends as it would have, and its bills keep their labels.

Example:

  weir clients remove shop-api acme`
}

// Run removes the record.
func (c *clientRemoveCmd) Run(ctx context.Context, s *console.Streams) error {
	domain, id, err := c.alone()
	if err != nil {
		return err
	}
	name := &weirv1.RecordName{Domain: domain, Name: id}
	return changeRecords(ctx, s, &c.Flags, c.Reason, &weirv1.RecordChange{What: &weirv1.RecordChange_RemoveClient{RemoveClient: name}})
}

// maxChange is how many bytes of records one change carries.
const maxChange = 1 << 20

// Write makes changes of clients or of lists, as many at a time as fit, and prints the last version.
func Write(ctx context.Context, s *console.Streams, flags *nodes.Flags, changes []*weirv1.RecordChange, reason string) error {
	version, begin, size, removed := uint64(0), 0, 0, 0
	noted := map[string]bool{}
	for i := range changes {
		if changes[i].GetRemoveClient() != nil || changes[i].GetRemoveList() != nil {
			removed++
		}
		size += proto.Size(changes[i]) + 64
		if size < maxChange && i+1 < len(changes) {
			continue
		}
		r, err := nodes.Call(ctx, flags, nodes.Service.ChangeRecords, &weirv1.ChangeRecordsRequest{Changes: changes[begin : i+1], Actor: input.Actor(), ChangeReason: reason})
		if err != nil {
			return fmt.Errorf("%d of %d records were written: %w", begin, len(changes), laterRefusal{err, begin})
		}
		for _, warning := range r.GetWarnings() {
			s.Warn("%s", warning)
		}
		for _, note := range r.GetNotes() {
			if !noted[note] {
				s.Note("%s", note)
			}
			noted[note] = true
		}
		version, begin, size = r.GetPolicyVersion(), i+1, 0
	}
	if s.JSON {
		return s.PrintJSON(map[string]any{"policy_version": version, "records": len(changes), "removed": removed})
	}
	s.Printf("%d records written: policy version %d\n", len(changes), version)
	if removed > 0 {
		s.Printf("of these, %d removed\n", removed)
	}
	return nil
}

// allows reports whether a change puts a client or a list whose requests pass all policies.
func allows(change *weirv1.RecordChange) bool {
	var record struct{ Access, Action string }
	_ = json.Unmarshal(slices.Concat(change.GetClient(), change.GetClientFields(), change.GetList()), &record) // other changes have no text
	return record.Access == "allow" || record.Action == "allow"
}
