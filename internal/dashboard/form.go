package dashboard

// This file makes each posted form act once. Every rendered form gets a token. A submission is identified by that token,
// its sender, its address and its fields, so a form that is edited and sent again is a new one.

import (
	"cmp"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/watch"
)

const (
	tokenField = "once"
	// sentParameter names the outcome that a page tells of, and againParameter says that its form was repeated.
	sentParameter  = "sent"
	againParameter = "again"

	maxSmallForm = 64 << 10 // bytes
	// resultLife is for how long pages show the result of a change.
	resultLife = time.Minute
	// claimPause is the time between two looks at a form that another request is handling.
	claimPause = 200 * time.Millisecond
)

var postedForm = regexp.MustCompile(`<form [^>]*method="post"[^>]*>`)

// addTokens gives each posted form of rendered HTML the page's token. It cannot match users' text, which is escaped.
func (q *request) addTokens(html []byte) []byte {
	q.token = cmp.Or(q.token, rand.Text())
	return postedForm.ReplaceAll(html, []byte(`$0<input type="hidden" name="`+tokenField+`" value="`+q.token+`">`))
}

// readForm reads a posted form of at most so many bytes into q.form.
func (q *request) readForm(most int64) error {
	q.r.Body = http.MaxBytesReader(q.w, q.r.Body, most)
	err := q.r.ParseForm()
	if err == nil {
		err = q.r.ParseMultipartForm(most) // all of it stays in memory
	}
	_, large := errors.AsType[*http.MaxBytesError](err)
	switch {
	case large && most == maxPolicyForm:
		return errLongText
	case large:
		return watch.Invalid("", "the form is longer than %d KiB: go back, and shorten it", most>>10)
	case err != nil && !errors.Is(err, http.ErrNotMultipart):
		return watch.Invalid("form", "cannot be read: %v", err)
	}
	q.form = q.r.PostForm
	return nil
}

// readPageForm reads the form of an admitted caller.
func (q *request) readPageForm() error {
	most, size := cmp.Or(q.page.maxForm, maxSmallForm), q.r.ContentLength
	if size < 0 || size > most { // unknown, or refused once so much is read
		size = most
	}
	if err := q.reserve(size); err != nil {
		return err
	}
	return q.readForm(most)
}

// finish tells the caller of a page's load that the form has made its change, and which page follows.
func (q *request) finish(location string, r result) (any, error) {
	q.finished = outcome{Location: location, result: r}
	return nil, nil
}

var errUnderWay = &limiter.Error{Code: problem.Conflict,
	Message: "this form was sent before, and its outcome is not known yet: look whether the change was made before you fill it in again"}

// change loads a page that makes a change, unless its form has made that already.
func (q *request) change(ctx context.Context) (any, error) {
	// A double click ends the first request, which must still learn its outcome.
	ctx = context.WithoutCancel(ctx)
	token := cmp.Or(q.form.Get(tokenField), rand.Text())
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %x", token, q.Visitor.Name, q.r.URL.RequestURI(), hashOfFields(q.form)))
	claim := outcome{ID: fmt.Sprintf("%x", sum[:16]), Claim: rand.Text()}
	state, err := q.claim(ctx, claim)
	if err != nil {
		return nil, err
	}
	if state.Location != "" {
		secret, _ := cipherOf(token).Open(nil, nil, state.Secret, nil) // most outcomes have none
		state.Secret = secret
		q.conclude(state, true)
		return nil, nil
	}
	load, cancel := context.WithTimeout(ctx, loadTime)
	defer cancel()
	data, err := q.page.load(load, q)
	q.finished.ID, q.finished.Sender, q.finished.At = claim.ID, q.Visitor.Name, q.Now()
	shared := q.finished
	if shared.Secret != nil {
		shared.Secret = cipherOf(token).Seal(nil, nil, shared.Secret, nil)
	}
	q.outcomes.tell(ctx, shared)
	if shared.Location != "" {
		q.conclude(q.finished, false)
	}
	return data, err
}

func hashOfFields(form url.Values) []byte {
	h := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(form)) {
		for _, value := range form[name] {
			_, _ = fmt.Fprintf(h, "%q %d %s", name, len(value), value) // a hash has no errors
		}
	}
	return h.Sum(nil)
}

// claim waits until a request may handle its form, or another one has made the change.
func (q *request) claim(ctx context.Context, claim outcome) (outcome, error) {
	for range loadTime / claimPause {
		if state := q.outcomes.tell(ctx, claim); state.Location != "" || state.Claim == claim.Claim {
			return state, nil
		}
		select {
		case <-q.r.Context().Done():
			return outcome{}, errUnderWay
		case <-time.After(claimPause):
		}
	}
	return outcome{}, errUnderWay
}

func cipherOf(token string) cipher.AEAD {
	key := sha256.Sum256([]byte("secret of " + token))
	block, _ := aes.NewCipher(key[:]) // the key has a valid size
	aead, _ := cipher.NewGCMWithRandomNonce(block)
	return aead
}

// conclude answers a form that has made its change, now or before. A secret is never put behind an address.
func (q *request) conclude(o outcome, again bool) {
	if len(o.Secret) > 0 && q.Now().Sub(o.At) < resultLife {
		q.Result = &o.result
		q.render(q, "secret", o.Location)
		return
	}
	path, text, _ := strings.Cut(o.Location, "?")
	query, _ := url.ParseQuery(text) // a page wrote it
	if again {
		query.Set(againParameter, "1")
	}
	if again || o.Note != "" {
		query.Set(sentParameter, o.ID)
	}
	q.redirect(address(path, query, nil))
}

// Repeated reports whether the form that has led to the page was sent more than once.
func (q *request) Repeated() bool { return q.Query.Has(againParameter) }

// showResult lets the page tell its visitor of the change that has led here.
func (q *request) showResult() {
	o := q.outcomes.get(q.Query.Get(sentParameter))
	if o.Note != "" && o.Sender == q.Visitor.Name && q.Now().Sub(o.At) < resultLife {
		o.Secret = nil
		q.Result = &o.result
	}
}

// An unsentForm has the fields of a form that could not be handled, so that the user can send it again.
type unsentForm struct {
	Action string
	// Lines are the fields of one line, and Texts are the others. Both are nil if the form was not read.
	Lines, Texts url.Values
}

var validToken = regexp.MustCompile(`^\w{1,64}$`)

// Unsent returns the posted form of a page that has failed for a reason that can pass, and otherwise nil.
func (q *request) Unsent() *unsentForm {
	passing := q.Status == http.StatusUnauthorized || q.Status == http.StatusTooManyRequests || q.Status >= http.StatusInternalServerError
	if q.r.Method != http.MethodPost || !passing {
		return nil
	}
	f := &unsentForm{Action: belowPath(q.r.URL.RequestURI())}
	if q.form == nil {
		return f
	}
	f.Lines, f.Texts = url.Values{}, url.Values{}
	for name, values := range q.form {
		switch {
		case name == tokenField && validToken.MatchString(values[0]):
			q.token = values[0] // the form may have made its change before
		case name == tokenField:
		case len(values) == 1 && strings.Contains(values[0], "\n"):
			f.Texts[name] = values
		default:
			f.Lines[name] = values
		}
	}
	return f
}

// WasRead reports whether the form has its fields.
func (f *unsentForm) WasRead() bool { return f.Lines != nil }
