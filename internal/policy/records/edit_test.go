package records_test

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/policy/records"
)

// A list that bans addresses for an hour each must not fill up with bans that are over.
func TestEndedEntriesMakeRoom(t *testing.T) {
	until := time.Unix(0, noon)
	full := &records.List{Domain: "d", Name: "bans", Attribute: "user", Entries: []records.Entry{{Value: "for ever"}}}
	for i := range records.MaxEntries - 1 {
		full.Entries = append(full.Entries, records.Entry{Value: strconv.Itoa(i), Until: &until})
	}
	e := (*records.Table)(nil).Edit()
	e.PutList(full)
	if err := e.ChangeEntries("d", "bans", []records.Entry{{Value: "new"}}, nil, 2, until); err != nil {
		t.Fatal(err)
	}
	if got := len(e.Table().GetList("d", "bans").Entries); got != 2 {
		t.Errorf("%d entries are left, want 2", got)
	}
}

func TestExpiredClientsMakeRoom(t *testing.T) {
	e := (*records.Table)(nil).Edit()
	for i := range 300 {
		line := fmt.Appendf(nil, `{"domain":"d","id":"%d","expires":"%d-01-01T00:00:00Z","limits":{"p":{"l":{"rate":"1/s"}}}}`, i, 2000+i%2*200)
		if err := e.ReadClients("", line); err != nil {
			t.Fatal(err)
		}
	}
	before := e.Table()
	for most, want := range map[int]int{300: 300, 299: 150} {
		e := before.Edit()
		e.MakeRoom(most, noon)
		after := e.Table()
		if all, limited := slices.Collect(after.Clients("d")), slices.Collect(after.ClientsWithLimits("d")); len(all) != want || !slices.Equal(all, limited) {
			t.Errorf("room for %d: %d clients, %d with limits, want %d", most, len(all), len(limited), want)
		}
	}
}

// A list of any attribute holds the addresses of its networks, as match does, and its texts.
func TestNetworksInListsOfOtherAttributes(t *testing.T) {
	e := (*records.Table)(nil).Edit()
	e.PutList(&records.List{Domain: "d", Name: "put", Attribute: "remote_address", Entries: []records.Entry{
		{Value: "198.51.100.0/24"}, {Value: "198.51.100.9", Except: true}, {Value: "unknown"}, {Value: "2001:DB8::1/32"},
		{Value: "203.0.113.0/24"}, {Value: "198.51.100.1/24"},
	}})
	e.PutList(&records.List{Domain: "d", Name: "added", Attribute: "source"})
	for list, c := range map[string]struct {
		add    []records.Entry
		remove []string
	}{
		"put":   {remove: []string{"203.0.113.0/24", "198.51.100.1/24"}},
		"added": {add: []records.Entry{{Value: "text"}, {Value: "192.0.2.0/24"}}},
	} {
		if err := e.ChangeEntries("d", list, c.add, c.remove, 2, time.Unix(0, noon)); err != nil {
			t.Fatal(err)
		}
	}
	table := e.Table()
	for _, tt := range []struct {
		list, value string
		want        bool
	}{
		{"put", "198.51.100.7", true}, {"put", "198.51.100.9", false}, {"put", "198.51.101.7", false},
		{"put", "198.51.100.0/24", true}, {"put", "unknown", true}, {"put", "2001:db8:1::5", true},
		{"put", "203.0.113.1", false}, {"added", "192.0.2.1", true}, {"added", "text", true}, {"added", "other", false},
	} {
		if got := table.InList("d", tt.list, tt.value, noon); got != tt.want {
			t.Errorf("%s in list %s: %v, want %v", tt.value, tt.list, got, tt.want)
		}
	}
}

func TestHasClients(t *testing.T) {
	var table *records.Table
	for i, step := range []struct {
		put, remove string
		want        bool
	}{{remove: "a"}, {put: "a", want: true}, {put: "a", want: true}, {put: "b", want: true},
		{remove: "a", want: true}, {remove: "a", want: true}, {remove: "b"}} {
		before, had := table, table.HasClients("d")
		e := table.Edit()
		if step.put != "" {
			e.PutClient(&records.Client{Domain: "d", ID: step.put})
		}
		e.RemoveClient("d", step.remove)
		table = e.Table()
		if got := table.HasClients("d"); got != step.want || table.HasClients("other") || before.HasClients("d") != had {
			t.Errorf("step %d: HasClients = %v, want %v, and no other table or domain changed", i, got, step.want)
		}
	}
}
