package recordcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/source/listedit"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Lists is the command weir lists.
type Lists struct {
	Put    listPutCmd    `cmd:"" set:"timeout=60s" help:"Write a list."`
	Add    listAddCmd    `cmd:"" set:"timeout=60s" help:"Add values to a list."`
	Remove listRemoveCmd `cmd:"" set:"timeout=60s" help:"Remove values from a list, or a list."`
	Get    listGetCmd    `cmd:"" help:"Print a list."`
	List   listListCmd   `cmd:"" help:"List the lists."`
}

type listPutCmd struct {
	nodes.EachRegion
	recordName
	valueFiles
	Of         string `required:"" name:"of" placeholder:"ATTRIBUTE" help:"The attribute whose values the list holds, such as client_ip."`
	Action     string `enum:"none,allow,block," default:"" placeholder:"WORD" help:"What happens to requests with a value of the list: allow, block, or none. Default: the list's current action, or none for a new list."`
	AllowEmpty bool   `help:"Allow emptying a list that has values, and accept files without values."`
	Reason     string `placeholder:"TEXT" help:"Reason to record in the history."`
}

// Help is shown by --help.
func (listPutCmd) Help() string {
	return `Replaces the whole list, so values that you omit are removed. Its action stays unless you give --action, and with -f its exceptions stay too. Lists of domain * are seen by all domains.

Examples:

  weir lists put shop-api offices 192.0.2.0/24 2001:db8::/32 --of client_ip
  weir lists put '*' abusers --of client_ip --action block
  weir lists put '*' drop -f drop.txt --of client_ip --action block`
}

// Run writes the list.
func (c *listPutCmd) Run(ctx context.Context, s *console.Streams) error {
	domain, name, args, err := c.split()
	if err != nil {
		return err
	}
	list := &records.List{
		Domain: domain, Name: name, Attribute: c.Of, Action: cmp.Or(c.Action, "none"),
		Entries: []records.Entry{}, // a node does not empty a list whose entries are null
	}
	raw, err := json.Marshal(list)
	if err == nil {
		_, err = records.ParseList(raw)
	}
	if err == nil {
		err = meantAsFile(s, args)
	}
	if err != nil {
		return err
	}
	warnOfCase(s, c.Of)
	if problem := listedit.UnknownBot(name); problem != "" {
		s.Warn("%s", problem)
	}
	values, empty, err := c.values(s, c.Of, args)
	if err != nil {
		return err
	}
	if len(empty) > 0 && !c.AllowEmpty {
		return fmt.Errorf("there is no value in %s: list %s stays as it is; give --allow-empty to write it all the same",
			strings.Join(empty, ", "), name)
	}
	old, err := getList(ctx, &c.Flags, domain, name)
	if status.Code(err) == codes.NotFound {
		old, err = &records.List{}, nil
	}
	if err != nil {
		return err
	}
	if len(values) == 0 && !c.AllowEmpty && len(old.Entries) > 0 {
		return fmt.Errorf("there is no value, and list %s has %d now: give --allow-empty to write it without values",
			name, len(old.Entries))
	}
	list.Action = cmp.Or(c.Action, listedit.ActionOf(old))
	return c.replace(ctx, s, old, list, values)
}

// replace fills a list with values and writes it in place of old.
func (c *listPutCmd) replace(
	ctx context.Context, s *console.Streams, old, list *records.List, values []string,
) error {
	has, dropped := make(map[string]bool, len(values)), 0
	excepted := exceptionsOf(old)
	if len(c.File) == 0 || old.Attribute != list.Attribute {
		excepted, dropped = nil, len(excepted)
	}
	for _, e := range old.Entries {
		if _, ok := excepted.of(e.Value); ok && e.Except {
			has[e.Value], list.Entries = true, append(list.Entries, e)
		}
	}
	kept := len(list.Entries)
	for _, v := range values {
		if _, ok := excepted.of(v); !ok {
			has[v], list.Entries = true, append(list.Entries, records.Entry{Value: v})
			has[credential.Digest(v)] = true
		}
	}
	if len(list.Entries) > records.MaxEntries {
		return fmt.Errorf("with its %s the list has %d entries: a list has at most %d",
			console.Counted(kept, "exception"), len(list.Entries), records.MaxEntries)
	}
	var removed []string
	for _, e := range old.Entries {
		if !has[e.Value] {
			removed = append(removed, e.Value)
		}
	}
	changes, err := listedit.Replacement(old, list, removed)
	if err != nil {
		return err
	}
	r, err := inTurn(ctx, &c.Flags, c.Reason, changes)
	if err != nil {
		return err
	}
	for _, warning := range r.GetWarnings() {
		s.Warn("%s", warning)
	}
	if dropped > 0 {
		s.Warn("%s dropped: exceptions stay only with -f and the same --of", console.Counted(dropped, "exception"))
	}
	if s.JSON {
		return s.PrintJSON(map[string]any{
			"policy_version": r.GetPolicyVersion(), "records": 1, "entries": len(list.Entries), "removed": len(removed),
		})
	}
	s.Printf("applied: policy version %d\n", r.GetPolicyVersion())
	s.Note("%s, %s kept, %d removed",
		console.Counted(len(list.Entries)-kept, "value"), console.Counted(kept, "exception"), len(removed))
	if len(removed) > 0 && len(c.File) == 0 {
		s.Note("put replaces the whole list: to keep its values, use weir lists add")
	}
	return nil
}

// ofList returns the values of the arguments and the files for a list that exists. If there are files,
// it also returns the list's exceptions.
func (f *valueFiles) ofList(
	ctx context.Context, s *console.Streams, flags *nodes.Flags, domain, name string, args []string,
) ([]string, exceptions, error) {
	if len(f.File) == 0 {
		return args, nil, nil
	}
	list, err := getList(ctx, flags, domain, name)
	if err != nil {
		return nil, nil, err
	}
	values, empty, err := f.values(s, list.Attribute, args)
	if err != nil {
		return nil, nil, err
	}
	if len(values) == 0 {
		return nil, nil, fmt.Errorf("there is no value in %s: list %s stays as it is", strings.Join(empty, ", "), name)
	}
	if len(empty) > 0 {
		s.Warn("there is no value in %s", strings.Join(empty, ", "))
	}
	return values, exceptionsOf(list), nil
}

type listAddCmd struct {
	nodes.EachRegion
	recordName
	valueFiles
	For    time.Duration `placeholder:"TIME" help:"How long the values stay in the list; default: forever."`
	Except bool          `help:"Add these values, or parts of networks, as exceptions to the list."`
	Note   string        `placeholder:"TEXT" help:"A free-text note."`
	Reason string        `placeholder:"TEXT" help:"Reason to record in the history."`
}

// Help is shown by --help.
func (listAddCmd) Help() string {
	return `With -f the exceptions of the list stay.

Example:

  weir lists add shop-api abusers 198.51.100.7 --for 1h`
}

// Run adds values.
func (c *listAddCmd) Run(ctx context.Context, s *console.Streams) error {
	domain, name, values, err := c.split()
	if err != nil {
		return err
	}
	if err := meantAsFile(s, values); err != nil {
		return err
	}
	values, excepted, err := c.ofList(ctx, s, &c.Flags, domain, name, values)
	if err != nil {
		return err
	}
	if len(values) == 0 {
		return console.Usage("give the values to add after the list's name, or a file of them with -f")
	}
	entry := records.Entry{Except: c.Except, Note: c.Note}
	if c.For != 0 {
		if entry.Until, err = endAfter(ctx, &c.Flags, c.For); err != nil {
			return err
		}
	}
	entries, kept := make([]records.Entry, 0, len(values)), map[string]bool{}
	for _, v := range values {
		entry.Value = v
		if e, ok := excepted.of(v); !ok || c.Except {
			entries = append(entries, entry)
		} else if !kept[e.Value] { // written as it is, so that the change is never empty
			kept[e.Value], entries = true, append(entries, e)
		}
	}
	if len(kept) > 0 {
		s.Note("%s kept: weir lists remove ends an exception", console.Counted(len(kept), "exception"))
	}
	changes, err := listedit.EntryChanges(domain, name, entries, nil)
	if err != nil {
		return err
	}
	return changeRecords(ctx, s, &c.Flags, c.Reason, changes...)
}

type listRemoveCmd struct {
	nodes.EachRegion
	recordName
	valueFiles
	Reason string `placeholder:"TEXT" help:"Reason to record in the history."`
}

// Help is shown by --help.
func (listRemoveCmd) Help() string {
	return `Without values it removes the whole list, unless policies name it.

Examples:

  weir lists remove shop-api abusers 198.51.100.7
  weir lists remove shop-api abusers`
}

// Run removes values or the list.
func (c *listRemoveCmd) Run(ctx context.Context, s *console.Streams) error {
	domain, name, values, err := c.split()
	if err != nil {
		return err
	}
	if values, _, err = c.ofList(ctx, s, &c.Flags, domain, name, values); err != nil {
		return err
	}
	if len(values) == 0 {
		list := &weirv1.RecordName{Domain: domain, Name: name}
		return changeRecords(ctx, s, &c.Flags, c.Reason, &weirv1.RecordChange{What: &weirv1.RecordChange_RemoveList{RemoveList: list}})
	}
	changes, err := listedit.EntryChanges(domain, name, nil, values)
	if err != nil {
		return err
	}
	return changeRecords(ctx, s, &c.Flags, c.Reason, changes...)
}

type listGetCmd struct {
	nodes.Flags
	recordName
}

// Help is shown by --help.
func (listGetCmd) Help() string {
	return `Example:

  weir lists get shop-api abusers`
}

// Run prints the list.
func (c *listGetCmd) Run(ctx context.Context, s *console.Streams) error {
	domain, name, err := c.alone()
	if err != nil {
		return err
	}
	list, err := getList(ctx, &c.Flags, domain, name)
	if err != nil {
		return err
	}
	return s.PrintJSON(list)
}

type listListCmd struct {
	nodes.Flags
	Domain   string `arg:"" optional:"" help:"Only this domain; default: all domains."`
	InDomain string `name:"domain" placeholder:"NAME" help:"The domain, as an alternative to the argument."`
}

// Help is shown by --help.
func (listListCmd) Help() string {
	return `With -o json it prints one list per line.

Example:

  weir lists list`
}

// Run lists the lists.
func (c *listListCmd) Run(ctx context.Context, s *console.Streams) error {
	table := console.Table{Head: []string{"DOMAIN", "NAME", "ATTRIBUTE", "ACTION", "ENTRIES", "VERSION"}}
	in := &weirv1.GetRecordsRequest{Domain: cmp.Or(c.InDomain, c.Domain)}
	err := eachList(ctx, &c.Flags, in, func(list *records.List) error {
		if s.JSON {
			raw, err := json.Marshal(list)
			if err == nil {
				s.PrintText(string(raw) + "\n")
			}
			return err
		}
		table.Add(list.Domain, list.Name, list.Attribute, listedit.ActionOf(list), fmt.Sprint(len(list.Entries)), fmt.Sprint(list.Version))
		return nil
	})
	if err == nil && !s.JSON {
		table.Print(s.Out, "")
	}
	return err
}
