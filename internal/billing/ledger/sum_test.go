package ledger

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestSum(t *testing.T) {
	// Each row has used 1. A client that begins with # is a hash, and an empty one was forgotten.
	type row struct {
		id, client, mark   string
		global, superseded bool
	}
	type region []row
	type sum struct {
		id   string
		used int64
		mark string
	}
	const hash1, hash2 = "#000000000001", "#000000000002"
	for _, tt := range []struct {
		name    string
		regions []region
		want    []sum
	}{
		{
			"one name in two regions is one row, with the mark of either",
			[]region{{{id: "a", client: "acme"}, {id: "b", client: "bob"}}, {{id: "c", client: "acme", mark: "lost"}}},
			[]sum{{id: "a", used: 2, mark: "lost"}, {id: "b", used: 1}},
		},
		{
			"a superseded row is added to its successor",
			[]region{{{id: "a", client: "acme", superseded: true}, {id: "b", client: "acme", global: true}}},
			[]sum{{id: "b", used: 2}},
		},
		{
			"equal names in one region stay apart",
			[]region{{{id: "a", client: "acme"}, {id: "b", client: "acme"}}},
			[]sum{{id: "a", used: 1}, {id: "b", used: 1}},
		},
		{
			"forgotten keys stay apart",
			[]region{{{id: "a"}, {id: "b", superseded: true}}},
			[]sum{{id: "a", used: 1}, {id: "b", used: 1}},
		},
		{
			"the hashes of a global key are matched by its id",
			[]region{
				{{id: "a", client: hash1, global: true}},
				{{id: "b", client: hash2, superseded: true}, {id: "a", client: hash2, global: true}},
			},
			[]sum{{id: "a", used: 3}},
		},
		{
			"the hashes of a regional key cannot be matched",
			[]region{{{id: "a", client: hash1}}, {{id: "b", client: hash1}}},
			[]sum{{id: "a", used: 1, mark: "partial"}, {id: "b", used: 1, mark: "partial"}},
		},
		{
			"a global key that one region has forgotten is matched by its id",
			[]region{{{id: "a", client: "acme", global: true}}, {{id: "a", global: true}}},
			[]sum{{id: "a", used: 2}},
		},
	} {
		regions := make([]*weirv1.GetLedgerResponse, len(tt.regions))
		for i, rows := range tt.regions {
			regions[i] = new(weirv1.GetLedgerResponse)
			for _, r := range rows {
				row := &weirv1.LedgerRow{Id: r.id, Used: 1, Marks: strings.Fields(r.mark), Global: r.global, Superseded: r.superseded}
				if r.client != "" {
					row.Key = map[string]string{"client": r.client}
				}
				regions[i].Rows = append(regions[i].Rows, row)
			}
		}
		var got []sum
		for _, row := range Sum(regions...) {
			got = append(got, sum{row.GetId(), row.GetUsed(), row.GetMark()})
		}
		if !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s: got %+v, want %+v", tt.name, got, tt.want)
		}
	}
}

func TestSumKeepsMarksAndUnits(t *testing.T) {
	row := func(period, unit string, marks ...string) *weirv1.LedgerRow {
		return &weirv1.LedgerRow{Id: "a", Key: map[string]string{"client": "acme"}, Global: true, Period: period, Used: 1, Unit: unit, Marks: marks}
	}
	one := &weirv1.GetLedgerResponse{Rows: []*weirv1.LedgerRow{
		row("2027-01", "tokens", Regional, Degraded), row("2027-02", "tokens", Regional), row("2027-03", "tokens", Regional),
	}}
	other := &weirv1.GetLedgerResponse{
		Rows:   []*weirv1.LedgerRow{row("2027-01", "tokens", Pending, Regional), row("2027-01", "cents", Regional)},
		Losses: []*weirv1.Loss{{Periods: &weirv1.PeriodRange{First: "2027-02", Last: "2027-02"}}},
	}
	var got []string
	for _, r := range Sum(one, other) {
		got = append(got, fmt.Sprintf("%s %d %s %v", r.GetPeriod(), r.GetUsed(), r.GetUnit(), r.GetMarks()))
	}
	want := []string{"2027-01 2 tokens [pending degraded]", "2027-02 1 tokens [lost]", "2027-03 1 tokens []", "2027-01 1 cents []"}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSumMarksKeysOfSeveralRegions(t *testing.T) {
	for _, tt := range []struct {
		keyed []bool // in each region
		want  string
	}{{[]bool{true}, ""}, {[]bool{true, false}, ""}, {[]bool{true, false, true}, Keyed}} {
		var regions []*weirv1.GetLedgerResponse
		for _, keyed := range tt.keyed {
			regions = append(regions, &weirv1.GetLedgerResponse{Rows: []*weirv1.LedgerRow{{Id: "a", Global: true, Keyed: keyed}}})
		}
		if got := Sum(regions...)[0].GetMark(); got != tt.want {
			t.Errorf("%v: got the mark %q, want %q", tt.keyed, got, tt.want)
		}
	}
}
