package recordcmd

import (
	"context"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// ending has the flags that say when something ends.
type ending struct {
	For   time.Duration `xor:"end" placeholder:"TIME" help:"End it after this time, such as 12h or 3d."`
	Until string        `xor:"end" placeholder:"MOMENT" help:"End it then, such as 2027-01-31T18:00:00+01:00; a date alone is its first moment in UTC."`
}

// end returns the time that the flags name, or "" if there is none.
func (e *ending) end(ctx context.Context, n *nodes.Flags) (string, error) {
	if e.For == 0 && e.Until == "" {
		return "", nil
	}
	at, err := filetext.DateOrTime(e.Until)
	if e.Until != "" && err != nil {
		return "", console.Usage("--until %v", err)
	}
	now, err := nodes.Now(ctx, n)
	if err != nil {
		return "", err
	}
	if e.Until == "" {
		at = now.Add(e.For).Truncate(time.Second)
	}
	if !at.After(now) {
		return "", console.Usage("%s has passed: give --for or --until a time in the future, after the nodes' %s",
			at.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	}
	return at.UTC().Format(time.RFC3339), nil
}

// endAfter returns the end of a record's access or of a list's entry that lasts for a time from now.
func endAfter(ctx context.Context, n *nodes.Flags, d time.Duration) (*time.Time, error) {
	now, err := nodes.Now(ctx, n)
	return new(now.Add(d).UTC().Truncate(time.Second)), err
}

// monthFlags say when a client's month begins.
type monthFlags struct {
	MonthDay int    `placeholder:"DAY" help:"Day from 1 to 31 on which this client's month begins."`
	Zone     string `placeholder:"NAME" help:"Time zone of this client's month, such as Europe/Berlin."`
}

type clientSetCmd struct {
	nodes.EachRegion
	recordName
	Tier   string            `placeholder:"NAME" help:"Value of client.tier for this client."`
	Label  map[string]string `placeholder:"NAME=VALUE" help:"Value of client.label.NAME for this client; repeat it for more."`
	Limit  []string          `sep:"none" placeholder:"POLICY/LIMIT:FIELD=VALUE" help:"Change a field of a limit for this client; repeat it for more."`
	Access string            `enum:"none,allow,block,previous," default:"" placeholder:"WORD" help:"allow: no policy limits or meters it; block: all its requests are denied; none: policies decide; previous: lift a block."`
	ending
	Then      string `xor:"then" placeholder:"TIER" help:"The tier that follows when this one ends."`
	ThenBlock bool   `xor:"then" help:"Block the client when its tier ends."`
	Start     string `placeholder:"MOMENT" help:"Begin a subscription with a new allowance: the time of its payment, or now. Repeating it changes nothing; now can be repeated for 24 hours."`
	monthFlags
	Expires string   `placeholder:"MOMENT" help:"When the whole record expires, such as 2027-01-31T00:00:00Z."`
	Note    string   `placeholder:"TEXT" help:"A free-text note."`
	Unset   []string `sep:"none" placeholder:"FIELD" help:"Remove a field, such as tier, labels.account, limits.plan/budget or overrides. grants.ID withdraws that grant."`
	Reason  string   `placeholder:"TEXT" help:"Reason to record in the history."`
}

// Help is shown by --help.
func (clientSetCmd) Help() string {
	return `Changes the fields that you give, keeps the others, and prints what has changed. It creates the record if there is none. With --for or --until, --limit and --access end at that time, and the client's own limits apply again. Without those two, or with --then or --then-block, the tier ends, and --until also takes the word period. That never prolongs the present tier. A later --tier cancels the end, and --until previous restores the one before it.

--start begins a period now, cancels an end, and keeps the grants since its date. --month-day alone keeps what was used, and the period ends before that day. If the day is today, it begins a period too, which keeps today's grants. A warning names the grants that end.

Examples:

  weir clients set llm acme --tier pro --label stripe=cus_Q1x9 --start now
  weir clients set llm acme --tier pro --for 14d --then starter
  weir clients set llm acme --until period --then-block
  weir clients set llm acme --limit pro/budget:rate=40_000_000/month --for 1d
  weir clients set llm acme --unset overrides`
}

// Run changes the record.
func (c *clientSetCmd) Run(ctx context.Context, s *console.Streams) error {
	domain, id, err := c.alone()
	if err != nil {
		return err
	}
	until := strings.ToLower(c.Until)
	if until != endOfPeriod && until != previous {
		until, err = c.end(ctx, &c.Flags)
	}
	if err != nil {
		return err
	}
	fields := patch{}
	texts := map[string]string{
		"tier": c.Tier, "access": c.Access, "expires": c.Expires, "note": c.Note, "month.zone": c.Zone, "start": c.Start, "next_tier": c.Then,
	}
	for name, value := range texts {
		if value != "" {
			fields.put(value, splitPath(name)...)
		}
	}
	if c.MonthDay != 0 {
		fields.put(c.MonthDay, "month", "day")
	}
	for name, value := range c.Label {
		fields.put(value, "labels", name)
	}
	if err := c.putEnding(fields, until); err != nil {
		return err
	}
	for _, path := range c.Unset {
		if fields.overlaps(splitPath(path)) {
			return console.Usage("--unset %s overlaps another flag: remove it with a command of its own", path)
		}
		fields.put(nil, splitPath(path)...)
	}
	if len(fields) == 0 {
		return console.Usage("nothing would change: give a field, such as --tier gold")
	}
	return fields.send(ctx, s, &c.Flags, domain, id, c.Reason)
}

// The words of --until: for the end of the client's period, and for the end that its tier had before a cancellation.
const (
	endOfPeriod = "period"
	previous    = "previous"
)

// putEnding adds the limits, and gives them, the access or the tier their end, which is empty if they have none.
func (c *clientSetCmd) putEnding(fields patch, until string) error {
	hasAccess := c.Access != "" && c.Access != "none" && c.Access != previous
	endsOthers, namesSuccessor := hasAccess || len(c.Limit) > 0, c.Then != "" || c.ThenBlock
	switch {
	case until == "" && namesSuccessor:
		return console.Usage("--then and --then-block follow the end of the tier: give --for, or --until with a time or period")
	case until == "":
	case (until == endOfPeriod || until == previous) && endsOthers:
		return console.Usage("--until %s ends a tier: give --limit and --access a time", until)
	case namesSuccessor || (c.Tier != "" && !endsOthers) || until == endOfPeriod || until == previous:
		fields["tier_until"] = until
	case !endsOthers:
		return console.Usage("--for and --until end --tier, --limit, or --access allow or block: give one of them, or --then")
	}
	if until != "" && hasAccess {
		fields["access_until"] = until
	}
	if c.ThenBlock {
		fields["next_access"] = "block"
	}
	var record records.Client
	for _, text := range c.Limit {
		if err := override(&record, text); err != nil {
			return err
		}
	}
	for name, limits := range record.Limits {
		for limit, numbers := range limits {
			kind := "limits"
			if until != "" {
				kind, numbers["until"] = "overrides", until
			}
			for field, text := range numbers {
				fields.put(text, kind, name, limit, field)
			}
		}
	}
	return nil
}

// splitPath returns the names in the path of a field. Those of labels and grants may have dots, and so may those that a
// slash separates.
func splitPath(path string) []string {
	field, rest, nested := strings.Cut(path, ".")
	switch {
	case !nested:
		return []string{field}
	case field == "labels" || field == "grants":
		return []string{field, rest}
	case strings.Contains(rest, "/"):
		return append([]string{field}, strings.Split(rest, "/")...)
	}
	return strings.Split(path, ".")
}

// A patch has the fields of a record that are to change.
type patch map[string]any

// overlaps reports whether the patch changes the field at a path, a part of it, or one that it is a part of.
func (p patch) overlaps(path []string) bool {
	value, there := p[path[0]]
	if inner, nested := value.(patch); nested && len(path) > 1 {
		return inner.overlaps(path[1:])
	}
	return there
}

// put sets the value at a path; nil removes it.
func (p patch) put(value any, path ...string) {
	for _, name := range path[:len(path)-1] {
		inner, there := p[name].(patch)
		if !there {
			inner = patch{}
		}
		p[name], p = inner, inner
	}
	p[path[len(path)-1]] = value
}

func (p patch) send(ctx context.Context, s *console.Streams, flags *nodes.Flags, domain, id, reason string) error {
	p["domain"], p["id"] = domain, id
	text, err := json.Marshal(p)
	if err != nil {
		return err
	}
	return changeRecords(ctx, s, flags, reason, &weirv1.RecordChange{What: &weirv1.RecordChange_ClientFields{ClientFields: text}})
}

type clientGrantCmd struct {
	nodes.EachRegion
	recordName
	ID string `required:"" placeholder:"TEXT" help:"Identifies the grant, such as the id of a payment. Repeating it changes nothing."`
	ending
	Reason string `placeholder:"TEXT" help:"Reason to record in the history."`
}

// Help is shown by --help.
func (clientGrantCmd) Help() string {
	return `Takes DOMAIN, ID, POLICY/LIMIT and an amount in the unit of that limit. Adds credit to a quota of the client, until the end of its period unless you give another time. Credit in a prepaid balance does not end. What the ledger says was used stays as it is.

Example:

  weir clients grant llm acme plan/budget 5_000_000 --id pi_3Nx7`
}

// Run adds the grant.
func (c *clientGrantCmd) Run(ctx context.Context, s *console.Streams) error {
	until, err := c.end(ctx, &c.Flags)
	if err != nil {
		return err
	}
	domain, id, grant, err := c.credit(1)
	if err != nil {
		return err
	}
	if until != "" {
		grant["until"] = until
	}
	return patch{"grants": patch{c.ID: grant}}.send(ctx, s, &c.Flags, domain, id, c.Reason)
}

// credit reads the domain, the client, the limit and the amount of a grant. sign is -1 for a withdrawal, and otherwise 1.
func (n *recordName) credit(sign int64) (domain, id string, grant patch, err error) {
	domain, id, rest, err := n.split()
	if err != nil || len(rest) != 2 {
		return "", "", nil, console.Usage("name the domain, the client, the limit and the amount, as: llm acme plan/budget 5_000_000")
	}
	amount, err := strconv.ParseInt(strings.ReplaceAll(rest[1], "_", ""), 10, 64)
	if err != nil || amount < 1 {
		return "", "", nil, console.Usage("the amount %q is not a whole number above 0: give it in the unit of the limit, as 5_000_000", rest[1])
	}
	return domain, id, patch{"limit": rest[0], "amount": sign * amount}, nil
}

type clientWithdrawCmd struct {
	nodes.EachRegion
	recordName
	ID     string `required:"" placeholder:"TEXT" help:"Identifies the withdrawal, such as the id of a refund. Repeating it changes nothing."`
	Reason string `placeholder:"TEXT" help:"Reason to record in the history."`
}

// Help is shown by --help.
func (clientWithdrawCmd) Help() string {
	return `Takes DOMAIN, ID, POLICY/LIMIT and an amount in the unit of that limit. Lowers a prepaid balance for good, or a quota until the end of its period. If all grants of the quota end at one time of their own and cover the amount, it lasts until then. It may come before the grant that it takes back. If the client has spent the credit, later grants pay that debt first.

Example:

  weir clients withdraw llm acme wallet/credit 5_000_000 --id re_8Kq2`
}

// Run adds the withdrawal.
func (c *clientWithdrawCmd) Run(ctx context.Context, s *console.Streams) error {
	domain, id, withdrawal, err := c.credit(-1)
	if err != nil {
		return err
	}
	return patch{"grants": patch{c.ID: withdrawal}}.send(ctx, s, &c.Flags, domain, id, c.Reason)
}
