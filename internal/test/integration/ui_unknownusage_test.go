package integration

import (
	"fmt"
	"html"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const quotaAndBalance = `domain: shop
policies:
  - name: plan
    key: [client]
    meter: true
    limits:
      - {name: calls, algorithm: fixed_window, rate: 9000/month, cost: {attribute: units}}
      - {name: credit, algorithm: fixed_window, rate: prepaid, cost: {attribute: units}}
`

// cellsOf returns the text of the cells in one column of a page's tables.
func cellsOf(page, label string) (cells []string) {
	tags := regexp.MustCompile(`<[^>]*>`)
	for _, m := range regexp.MustCompile(`(?s)<td data-label="`+label+`"[^>]*>(.*?)</td>`).FindAllStringSubmatch(page, -1) {
		cells = append(cells, strings.Join(strings.Fields(html.UnescapeString(tags.ReplaceAllString(m[1], " "))), " "))
	}
	return cells
}

// Each customer has used 90 units. During a fault, a page shows that or "unknown", and ranks the unknown rows last.
func TestPagesShowOnlyRealUsageDuringAFault(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const customers = 20
		c := nodetest.Start(t, 3)
		c.Apply(c.Nodes[0], quotaAndBalance)
		s := keysSite{t, c.Nodes[0]}
		in := &weirv1.ChangeRecordsRequest{}
		for i := range customers {
			fields := fmt.Sprintf(`{"domain":"shop","id":"c%d","grants":{"g":{"limit":"plan/credit","amount":9000}}}`, i)
			in.Changes = append(in.Changes, &weirv1.RecordChange{What: &weirv1.RecordChange_ClientFields{ClientFields: []byte(fields)}})
		}
		if _, err := s.node.Admin.ChangeRecords(t.Context(), in); err != nil {
			t.Fatal(err)
		}
		c.Agree(time.Minute)
		for i := range customers {
			s.next(keysOK, fmt.Sprint("client=c", i), "units=90")
		}
		time.Sleep(5 * time.Second) // the replicas fill meanwhile

		used, left := regexp.MustCompile(`^(1(\.0)?% )?90( units)? of 9,000`), regexp.MustCompile(`^8,910`)
		// count returns how many cells of a column are known and unknown.
		count := func(path, label string, exact *regexp.Regexp, ranked bool) (known, unknown int) {
			t.Helper()
			for _, cell := range cellsOf(s.page(path, nil, http.StatusOK), label) {
				switch {
				case cell == "unknown":
					unknown++
				case !exact.MatchString(cell):
					t.Errorf("%s: column %s has %q, want %v or unknown", path, label, cell, exact)
					return known, unknown
				case ranked && unknown > 0:
					t.Errorf("%s: a known row follows an unknown one", path)
					return known, unknown
				default:
					known++
				}
			}
			return known, unknown
		}
		look := func(state string, wantKnown, wantUnknown bool) {
			t.Helper()
			want := func(page string, known, unknown int) {
				t.Helper()
				if (wantKnown && known == 0) || (unknown > 0) != wantUnknown {
					t.Errorf("%s: %s has %d known and %d unknown cells", state, page, known, unknown)
				}
			}
			for _, page := range []struct {
				path, label string
				exact       *regexp.Regexp
			}{
				{"/ui/customers", "Used", used},
				{"/ui/customers/list?domain=shop&by=used", "Used", used},
				{"/ui/customers/list?domain=shop&by=left", "Balance", left},
			} {
				known, unknown := count(page.path, page.label, page.exact, true)
				want(page.path, known, unknown)
			}
			for _, page := range []struct {
				prefix, label string
				exact         *regexp.Regexp
			}{
				{"/ui/customers?domain=shop&value=c", "Used", used},
				{"/ui/keys/one?domain=shop&policy=plan&key.client=c", "Used", used},
				{"/ui/keys/one?domain=shop&policy=plan&key.client=c", "Remaining", left},
			} {
				allKnown, allUnknown := 0, 0
				for i := range customers {
					known, unknown := count(fmt.Sprint(page.prefix, i), page.label, page.exact, false)
					allKnown, allUnknown = allKnown+known, allUnknown+unknown
				}
				if failoverEnds := wantKnown && wantUnknown; !failoverEnds { // it may end before these pages are read
					want(page.prefix, allKnown, allUnknown)
				}
			}
		}
		look("healthy", true, false)
		c.Kill(c.Nodes[2])
		look("one node is down", true, true)
		c.Kill(c.Nodes[1])
		time.Sleep(30 * time.Second)
		look("no quorum", false, true)
	})
}
