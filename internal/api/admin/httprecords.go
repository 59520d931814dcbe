package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/file/strictjson"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func (a *Admin) mountRecords(paths Paths) {
	paths.Handle("/v1/clients", map[string]http.HandlerFunc{http.MethodPost: a.postClients})
	paths.Handle("/v1/clients/{domain}", map[string]http.HandlerFunc{http.MethodGet: a.pageOf("clients", a.clients)})
	paths.Handle("/v1/clients/{domain}/{name}", map[string]http.HandlerFunc{
		http.MethodGet: a.oneOf(a.clients), http.MethodPut: a.putClient, http.MethodPatch: a.patchClient,
		http.MethodDelete: a.deleteOf(func(n *weirv1.RecordName) *weirv1.RecordChange {
			return &weirv1.RecordChange{What: &weirv1.RecordChange_RemoveClient{RemoveClient: n}}
		}),
	})
	paths.Handle("/v1/lists/{domain}", map[string]http.HandlerFunc{http.MethodGet: a.pageOf("lists", a.lists)})
	paths.Handle("/v1/lists/{domain}/{name}", map[string]http.HandlerFunc{
		http.MethodGet: a.oneOf(a.lists), http.MethodPut: a.putList,
		http.MethodDelete: a.deleteOf(func(n *weirv1.RecordName) *weirv1.RecordChange {
			return &weirv1.RecordChange{What: &weirv1.RecordChange_RemoveList{RemoveList: n}}
		}),
	})
	paths.Handle("/v1/lists/{domain}/{name}/entries", map[string]http.HandlerFunc{http.MethodPost: a.postEntries})
}

type getRecords func(context.Context, *weirv1.GetRecordsRequest) (*weirv1.GetRecordsResponse, *limiter.Error)

// oneOf answers with the record that the path names.
func (a *Admin) oneOf(get getRecords) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		got, bad := get(r.Context(), &weirv1.GetRecordsRequest{Domain: r.PathValue("domain"), Name: r.PathValue("name")})
		if bad != nil {
			problem.Write(w, bad)
			return
		}
		w.Header().Set("ETag", etag(got.GetPolicyVersion()))
		problem.WriteJSON(w, http.StatusOK, "application/json", json.RawMessage(got.GetRecords()[0]))
	}
}

// pageOf answers with a page of records under a name.
func (a *Admin) pageOf(name string, get getRecords) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		numbers, texts, bad := queryOf(r, []string{"limit"}, []string{"tier", "access", "prefix", "cursor"})
		if bad != nil {
			problem.Write(w, bad)
			return
		}
		got, bad := get(r.Context(), &weirv1.GetRecordsRequest{
			Domain: r.PathValue("domain"), Prefix: texts["prefix"], Tier: texts["tier"], Access: texts["access"], Cursor: texts["cursor"],
			Limit: uint32(min(numbers["limit"], maxPage+1)),
		})
		if bad != nil {
			problem.Write(w, bad)
			return
		}
		page := make([]json.RawMessage, len(got.GetRecords()))
		for i, raw := range got.GetRecords() {
			page[i] = raw
		}
		answer := map[string]any{name: page, "policy_version": got.GetPolicyVersion()}
		if got.GetNext() != "" {
			answer["next_cursor"] = got.GetNext()
		}
		problem.WriteJSON(w, http.StatusOK, "application/json", answer)
	}
}

// deleteOf removes the record that the path names.
func (a *Admin) deleteOf(change func(*weirv1.RecordName) *weirv1.RecordChange) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		a.answerRecords(w, r, change(&weirv1.RecordName{Domain: r.PathValue("domain"), Name: r.PathValue("name")}))
	}
}

// putClient makes the body the record of the client that the path names. A block stays unless the body has access.
func (a *Admin) putClient(w http.ResponseWriter, r *http.Request) {
	if raw, ok := a.named(w, r, "id"); ok {
		a.answerRecords(w, r, &weirv1.RecordChange{What: &weirv1.RecordChange_Client{Client: raw}})
	}
}

// patchClient changes the fields that the body names in the record of the client that the path names.
func (a *Admin) patchClient(w http.ResponseWriter, r *http.Request) {
	if raw, ok := a.named(w, r, "id"); ok {
		a.answerRecords(w, r, &weirv1.RecordChange{What: &weirv1.RecordChange_ClientFields{ClientFields: raw}})
	}
}

// putList makes the body the list that the path names. A blocklist stays one unless the body has action.
func (a *Admin) putList(w http.ResponseWriter, r *http.Request) {
	if raw, ok := a.named(w, r, "name"); ok {
		a.answerRecords(w, r, &weirv1.RecordChange{What: &weirv1.RecordChange_List{List: raw}})
	}
}

// named reads a record, whose domain and name are those of the path or left out.
func (a *Admin) named(w http.ResponseWriter, r *http.Request, field string) ([]byte, bool) {
	var members map[string]json.RawMessage
	bad := problem.ReadJSON(w, r, document.MaxDocument, &members)
	if bad == nil && members == nil {
		bad = &limiter.Error{Code: limiter.InvalidArgument, Message: "the body is null: send a JSON object"}
	}
	if bad != nil {
		problem.Write(w, bad)
		return nil, false
	}
	for name, want := range map[string]string{"domain": r.PathValue("domain"), field: r.PathValue("name")} {
		text, err := json.Marshal(want)
		var got string
		if given, there := members[name]; there && bad == nil && (json.Unmarshal(given, &got) != nil || got != want) {
			bad = &limiter.Error{Code: limiter.InvalidArgument, Field: name, Message: fmt.Sprintf("is %s in the body and %q in the path: make them the same", given, want)}
		}
		if err == nil {
			members[name] = text
		}
	}
	if bad == nil {
		raw, err := json.Marshal(members)
		if err == nil {
			return raw, true
		}
		bad = &limiter.Error{Code: limiter.Internal, Message: err.Error()}
	}
	problem.Write(w, bad)
	return nil, false
}

// postClients puts the clients of the body, one JSON object a line, all or none.
func (a *Admin) postClients(w http.ResponseWriter, r *http.Request) {
	raw, bad := problem.ReadBody(w, r, document.MaxDocument, nil)
	if bad != nil {
		problem.Write(w, bad)
		return
	}
	var changes []*weirv1.RecordChange
	var problems document.Problems
	seen, atLeast := map[records.Position]int{}, ""
	for o, err := range strictjson.Objects(raw) {
		if len(problems) == maxPage {
			atLeast = "at least "
			break
		}
		change := &weirv1.RecordChange{What: &weirv1.RecordChange_Client{Client: o.Text}}
		if refused := confineRecords(r.Context(), []*weirv1.RecordChange{change}, false); refused != nil {
			problem.Write(w, refused)
			return
		}
		if err == nil {
			err = a.checkLine(o.Text, o.Line, seen)
		}
		if err != nil {
			problems = append(problems, document.Problem{Line: o.Line, Message: err.Error()})
		}
		changes = append(changes, change)
	}
	if len(problems) > 0 {
		message := fmt.Sprintf("%s%d lines are wrong, the first is line %d: %s",
			atLeast, len(problems), problems[0].Line, problems[0].Message)
		problem.WriteWith(w, &limiter.Error{Code: limiter.InvalidArgument, Message: message}, map[string]any{"problems": problems})
		return
	}
	a.answerRecords(w, r, changes...)
}

// checkLine reports what is wrong with the client on a line. seen has the lines of those before it.
func (a *Admin) checkLine(line []byte, number int, seen map[records.Position]int) error {
	c, _, err := records.NormalClient(line)
	if err != nil {
		return err
	}
	at := records.Position{Domain: c.Domain, Name: c.ID}
	if first, repeated := seen[at]; repeated {
		return fmt.Errorf("repeated: client %q is on line %d already; keep one", c.ID, first)
	}
	seen[at] = number
	return a.cfg.Snapshot().CheckLimits(c.Domain, c.Limits)
}

// postEntries changes entries of the list that the path names.
func (a *Admin) postEntries(w http.ResponseWriter, r *http.Request) {
	var in struct {
		Add    []json.RawMessage `json:"add"`
		Remove []string          `json:"remove"`
	}
	if bad := problem.ReadJSON(w, r, document.MaxDocument, &in); bad != nil {
		problem.Write(w, bad)
		return
	}
	change := &weirv1.EntriesChange{List: &weirv1.RecordName{Domain: r.PathValue("domain"), Name: r.PathValue("name")}, Remove: in.Remove}
	for _, raw := range in.Add {
		change.Add = append(change.Add, raw)
	}
	a.answerRecords(w, r, &weirv1.RecordChange{What: &weirv1.RecordChange_Entries{Entries: change}})
}

// recordsChanged is [weirv1.ChangeRecordsResponse] in JSON.
type recordsChanged struct {
	PolicyVersion uint64           `json:"policy_version"`
	Created       bool             `json:"created,omitempty"`
	Changes       []string         `json:"changes,omitempty"`
	Warnings      []string         `json:"warnings,omitempty"`
	Period        string           `json:"period,omitempty"`
	Available     map[string]int64 `json:"available,omitempty"`
}

// answerRecords makes a change of records; the query says whose it is, and why.
func (a *Admin) answerRecords(w http.ResponseWriter, r *http.Request, changes ...*weirv1.RecordChange) {
	_, texts, bad := queryOf(r, nil, []string{"actor", "change_reason"})
	if bad == nil {
		bad = readPreconditions(r, changes)
	}
	if bad == nil {
		patient(w)
		var got *weirv1.ChangeRecordsResponse
		if got, bad = a.changeRecords(r.Context(), &weirv1.ChangeRecordsRequest{Changes: changes, Actor: texts["actor"], ChangeReason: texts["change_reason"]}); bad == nil {
			w.Header().Set("ETag", etag(got.GetPolicyVersion()))
			answer := recordsChanged{PolicyVersion: got.GetPolicyVersion()}
			if r.Method == http.MethodPatch { // programs may read the answers of the other methods as maps of numbers
				answer.Created, answer.Changes, answer.Warnings = got.GetCreated(), got.GetChanges(), got.GetWarnings()
				answer.Period, answer.Available = got.GetPeriod(), got.GetAvailable()
			}
			problem.WriteJSON(w, http.StatusOK, "application/json", answer)
			return
		}
	}
	if bad.Code == problem.Stale {
		problem.WriteStatus(w, http.StatusPreconditionFailed, bad.Message, "")
		return
	}
	problem.Write(w, bad)
}

// readPreconditions gives the one change of a request the conditions of its If-Match and If-None-Match.
func readPreconditions(r *http.Request, changes []*weirv1.RecordChange) *limiter.Error {
	match, noneMatch := r.Header.Get("If-Match"), r.Header.Get("If-None-Match")
	invalid := func(field, message string) *limiter.Error {
		return &limiter.Error{Code: limiter.InvalidArgument, Field: field, Message: message}
	}
	switch {
	case match == "" && noneMatch == "":
		return nil
	case r.PathValue("name") == "":
		return invalid("If-Match", "this call changes many records, and takes no condition: change them one at a time")
	case noneMatch != "" && noneMatch != "*":
		return invalid("If-None-Match", "write * to create a record only if there is none")
	}
	change := changes[0]
	change.IfAbsent = noneMatch != ""
	if match == "*" {
		change.IfVersion = math.MaxUint64
	} else if match != "" {
		version, err := strconv.ParseUint(strings.Trim(strings.TrimPrefix(match, "W/"), `"`), 10, 64)
		if err != nil || version == 0 {
			return invalid("If-Match", fmt.Sprintf("%.64q is not an ETag of this record: send that of its GET back", match))
		}
		change.IfVersion = version
	}
	return nil
}
