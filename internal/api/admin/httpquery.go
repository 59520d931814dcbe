package admin

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/limiter"
)

// readWhole reads a request that says everything in its JSON body. It refuses a query and If-Match: a
// dry_run or a version that was ignored there would let a change through.
func readWhole(w http.ResponseWriter, r *http.Request, most int64, to any) *limiter.Error {
	switch {
	case r.URL.RawQuery != "":
		return &limiter.Error{Code: limiter.InvalidArgument, Message: "this call has no query: write its parameters as fields of the body"}
	case r.Header.Get("If-Match") != "":
		return &limiter.Error{Code: limiter.InvalidArgument, Field: "If-Match", Message: "this call does not read it: changes of documents take if_version in the body"}
	}
	return problem.ReadJSON(w, r, most, to)
}

// only returns a query without the parameters of other names, which need not be readable.
func only(query string, names []string) string {
	return strings.Join(slices.DeleteFunc(strings.Split(query, "&"), func(parameter string) bool {
		name, _, _ := strings.Cut(parameter, "=")
		name, err := url.QueryUnescape(name)
		return err != nil || !slices.Contains(names, name)
	}), "&")
}

// A listing is the query of a request for one page of a list.
type listing struct {
	numbers map[string]uint64
	texts   map[string]string
	limit   int
	after   string // name of the last item of the page before
	asked   bool   // whether the query has limit or cursor
}

// listingOf is queryOf with the parameters limit and cursor.
func listingOf(r *http.Request, numbers, texts []string) (l listing, bad *limiter.Error) {
	if l.numbers, l.texts, bad = queryOf(r, append(numbers, "limit"), append(texts, "cursor")); bad != nil {
		return l, bad
	}
	limit, bad := pageSize(l.numbers["limit"])
	if bad != nil {
		return l, bad
	}
	after, err := base64.RawURLEncoding.DecodeString(l.texts["cursor"])
	if err != nil {
		return l, errCursor
	}
	_, limited := l.numbers["limit"]
	_, continued := l.texts["cursor"]
	l.limit, l.after, l.asked = limit, string(after), limited || continued
	return l, nil
}

// pageSize returns how many items a page has if a request asks for so many; 0 = the default.
func pageSize(asked uint64) (int, *limiter.Error) {
	if asked > maxPage {
		return 0, &limiter.Error{Code: limiter.InvalidArgument, Field: "limit", Message: fmt.Sprintf("%d is too many: ask for at most %d at a time, then for the next page", asked, maxPage)}
	}
	return cmp.Or(int(asked), defaultPage), nil
}

var errCursor = &limiter.Error{Code: limiter.InvalidArgument, Field: "cursor", Message: "is not a cursor: send the one that came with the previous page"}

// pageOf returns one page of items in the order of their names, and the cursor of the next page, empty
// after the last. It reuses the memory of all.
func pageOf[T any](l listing, all []T, name func(T) string) (page []T, next string) {
	all = slices.DeleteFunc(all, func(item T) bool { return name(item) <= l.after })
	slices.SortFunc(all, func(a, b T) int { return strings.Compare(name(a), name(b)) })
	if len(all) <= l.limit {
		return all, ""
	}
	return all[:l.limit], base64.RawURLEncoding.EncodeToString([]byte(name(all[l.limit-1])))
}
