package state

import (
	"bytes"
	"reflect"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestTheHistoryOfClientsIsStoredAndDropped(t *testing.T) {
	st, now := New(), time.Date(2031, 1, 1, 0, 0, 0, 0, time.UTC)
	apply := func(after time.Duration, changes ...*weirv1.RecordChange) {
		t.Helper()
		now = now.Add(after)
		keep := &weirv1.KeepHistory{SinceNanos: now.AddDate(0, -16, 0).UnixNano(), MeteredDomains: []string{"api"}}
		var err error
		if st.Records, _, err = st.editRecords(changes, keep, 1, now.UnixNano()); err != nil {
			t.Fatal(err)
		}
	}
	put := func(text string) *weirv1.RecordChange {
		return &weirv1.RecordChange{What: &weirv1.RecordChange_Client{Client: []byte(text)}}
	}
	remove := func(domain, id string) *weirv1.RecordChange {
		return &weirv1.RecordChange{What: &weirv1.RecordChange_RemoveClient{RemoveClient: &weirv1.RecordName{Domain: domain, Name: id}}}
	}
	apply(0,
		put(`{"domain":"api","id":"stays","tier":"free","month":{"day":5}}`),
		put(`{"domain":"api","id":"leaves","labels":{"stripe":"cus_1"}}`),
		put(`{"domain":"api","id":"prepaid","grants":{"a":{"limit":"w/c","amount":5}}}`),
		put(`{"domain":"api","id":"blocked","access":"block"}`),
		put(`{"domain":"unmetered","id":"named","labels":{"name":"N"}}`))
	apply(time.Hour, put(`{"domain":"api","id":"stays","tier":"pro"}`),
		remove("api", "leaves"), remove("api", "prepaid"), remove("api", "blocked"), remove("unmetered", "named"))
	formers := func() (ids []string) {
		for c := range st.Records.FormerClients("") {
			ids = append(ids, c.ID)
		}
		return ids
	}
	if got := formers(); !reflect.DeepEqual(got, []string{"leaves", "prepaid"}) {
		t.Errorf("the former clients are %q, want those with a bill or a balance", got)
	}

	written, _ := st.Encode()
	read, err := Decode(written)
	if err != nil {
		t.Fatal(err)
	}
	if again, _ := read.Encode(); !bytes.Equal(again, written) {
		t.Errorf("a state that was read is written as\n%q, want\n%q", again, written)
	}
	want := terms.History{
		{Until: now.Add(-time.Hour), Then: terms.Adopt, Absent: true}, {Until: now, Tier: "free", Month: terms.Month{Day: 5}}, {Tier: "pro"},
	}
	if got := read.Records.GetClient("api", "stays").History(); !reflect.DeepEqual(got, want) {
		t.Errorf("got the history %+v, want %+v", got, want)
	}
	if read.Records.Client("api", "prepaid", now.UnixNano()) == nil || read.Records.GetClient("api", "prepaid") != nil {
		t.Error("a client that was removed has lost its grants, or has a record")
	}

	apply(500*24*time.Hour, put(`{"domain":"api","id":"stays","tier":"team"}`))
	if got, past := formers(), st.Records.GetClient("api", "stays").Past(); !reflect.DeepEqual(got, []string{"prepaid"}) || len(past) != 1 {
		t.Errorf("after the ledger's time, the former clients are %q and the past is %+v", got, past)
	}
}

func TestWhatABlockAndAnEndHaveReplacedIsStored(t *testing.T) {
	st, now := New(), time.Date(2031, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, fields := range []string{`"access":"allow","next_tier":"free"`, `"access":"block","next_access":"block"`} {
		text := `{"domain":"api","id":"ann","tier":"trial","tier_until":"2031-01-04T00:00:00Z",` + fields + `}`
		var err error
		st.Records, _, err = st.editRecords([]*weirv1.RecordChange{{What: &weirv1.RecordChange_Client{Client: []byte(text)}}}, nil, 1, now.UnixNano())
		if err != nil {
			t.Fatal(err)
		}
	}
	written, _ := st.Encode()
	read, err := Decode(written)
	if err != nil {
		t.Fatal(err)
	}
	want := records.Previous{Exempt: true, End: &records.TierEnd{Until: now.AddDate(0, 0, 3), NextTier: "free"}}
	if got := read.Records.GetClient("api", "ann").Previous(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
