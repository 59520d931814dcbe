package node_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/cases"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Three nodes treat the requests of package internal/policy/cases as its table wants, with clients known by
// their records: each is explained at the time of its row, and a check now is counted by the
// policies that the explanation names.
func TestCompanyOnThreeNodes(t *testing.T) { bubble.Run(t, testCompanyOnThreeNodes) }

func testCompanyOnThreeNodes(t *testing.T) {
	const dir = "../internal/policy/cases/testdata/"
	read := func(name string) string {
		text, err := os.ReadFile(dir + name)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	rows, err := cases.Parse("requests.yaml", []byte(read("requests.yaml")))
	if err != nil {
		t.Fatal(err)
	}
	c := nodetest.Start(t, 3)
	c.Apply(c.Nodes[0], read("company/all.yaml"))
	c.Apply(c.Nodes[1], read("company/shop.yaml"))
	records := &weirv1.ChangeRecordsRequest{}
	for i := range rows {
		row := &rows[i]
		if row.Client == nil {
			continue
		}
		row.Attributes["api_key"] = fmt.Sprintf("client-%d", row.Row)
		record := maps.Clone(row.Client)
		record["domain"], record["id"] = row.Domain, row.Attributes["api_key"]
		text, err := json.Marshal(record)
		if err != nil {
			t.Fatal(err)
		}
		records.Changes = append(records.Changes, &weirv1.RecordChange{What: &weirv1.RecordChange_Client{Client: text}})
	}
	if _, err := c.Nodes[2].Admin.ChangeRecords(t.Context(), records); err != nil {
		t.Fatal(err)
	}
	c.Agree(10 * time.Second)
	for i := range rows {
		row, n := &rows[i], c.Nodes[i%3]
		var attrs []*weirv1.Attribute
		for _, key := range slices.Sorted(maps.Keys(row.Attributes)) {
			attrs = append(attrs, &weirv1.Attribute{Key: key, Value: row.Attributes[key]})
		}
		at, err := time.Parse(time.RFC3339, row.At)
		if err != nil {
			t.Fatal(err)
		}
		explain := func(at *timestamppb.Timestamp) *policy.Explanation {
			r, err := n.Admin.Explain(t.Context(), &weirv1.ExplainRequest{Domain: row.Domain, Attributes: attrs, At: at})
			if err != nil {
				t.Fatalf("row %d: %v", row.Row, err)
			}
			r.Verdict, r.PolicyVersion = nil, 0
			text, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(r)
			e := &policy.Explanation{}
			if err := cmp.Or(err, json.Unmarshal(text, e)); err != nil {
				t.Fatal(err)
			}
			return e
		}
		if differs, err := row.Compare(explain(timestamppb.New(at))); err != nil || len(differs) > 0 {
			t.Errorf("row %d at node %d: %v %s", row.Row, i%3, err, strings.Join(differs, "; "))
		}
		// A schedule may begin or end between two questions: then the next one agrees.
		nodetest.Eventually(t, fmt.Sprintf("row %d: a check as it is explained", row.Row), func() error {
			var want, got []string
			for _, charge := range explain(nil).Charges {
				want = append(want, charge.Policy+"/"+charge.LimitName)
			}
			v, err := n.Limiter.Check(t.Context(), &weirv1.CheckRequest{Domain: row.Domain, Attributes: attrs, Peek: true})
			if err != nil {
				return err
			}
			if v.GetPolicy() != "" {
				got = append(got, v.GetPolicy()+"/"+v.GetLimitName())
			}
			for _, o := range v.GetOthers() {
				got = append(got, o.GetPolicy()+"/"+o.GetLimitName())
			}
			slices.Sort(want)
			if slices.Sort(got); !slices.Equal(got, want) {
				return fmt.Errorf("counted by %v, explained %v", got, want)
			}
			return nil
		})
	}
}
