package notify

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/printable"
	"github.com/weir-io/weir/internal/base/retryafter"
)

const (
	// SendTime bounds one request.
	SendTime = 10 * time.Second

	maxRetryAfter = time.Hour
	maxAnswer     = 16 << 10 // bytes that are read of a refusal
	maxReason     = 200      // characters that are shown of it
)

// A refusal is an answer whose status is not 2xx.
type refusal struct {
	status     int
	reason     string // the start of the body, printable and without secrets
	retryAfter time.Duration
}

func (r *refusal) Error() string {
	text := fmt.Sprintf("the receiver responded with %d %s", r.status, http.StatusText(r.status))
	if r.reason != "" {
		text += ": " + r.reason
	}
	return text
}

// refusedWith reports whether an error is a refusal with one of some statuses.
func refusedWith(err error, statuses ...int) bool {
	r, ok := errors.AsType[*refusal](err)
	return ok && slices.Contains(statuses, r.status)
}

// isRejection reports whether an error says that the receiver will never take the message.
func isRejection(err error) bool {
	return refusedWith(err, http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity)
}

// send delivers one message. Errors hold no address, since that of Slack is a secret.
func (n *Notifier) send(ctx context.Context, s *sender, g group) error {
	m := message{g, &s.Receiver, n.cfg.Cluster(), n.now(), clock.Lead(n.cfg.Clock)}
	err := n.post(ctx, m, s.keys[0])
	badSignature := refusedWith(err,
		http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden, http.StatusInternalServerError)
	if !badSignature || len(s.keys) == 1 {
		return err
	}
	second := n.post(ctx, m, s.keys[1])
	if second == nil {
		slices.Reverse(s.keys)
	} else if refusedWith(second, http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden) {
		return err // the other key was the wrong one
	}
	return second
}

// keysOf returns the keys that a receiver may verify with. The libraries of Standard Webhooks decode base64 even
// without the prefix whsec_, while receivers that were written for v0.3.0 use the text itself.
func keysOf(r *Receiver) [][]byte {
	if decoded, err := base64.StdEncoding.DecodeString(string(r.secret)); err == nil && r.Type == webhook {
		return [][]byte{r.secret, decoded}
	}
	return [][]byte{r.secret}
}

// post makes one request.
func (n *Notifier) post(ctx context.Context, m message, key []byte) error {
	body, err := json.Marshal(kinds[m.to.Type].body(m))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, SendTime)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, m.to.url, bytes.NewReader(body))
	if err != nil {
		return withoutAddress(err)
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", "weir")
	switch {
	case m.to.Type == webhook:
		sign(request.Header, key, m.id(m.cluster), m.onWallClock(m.now), body)
	case m.to.Type == alertmanager && len(key) > 0:
		request.Header.Set("Authorization", "Bearer "+string(key))
	}
	answer, err := n.client.Do(request)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("the receiver did not respond within %v", SendTime)
	}
	if err != nil {
		return withoutAddress(err)
	}
	defer func() { _ = answer.Body.Close() }() // it was only read
	if answer.StatusCode/100 == 2 {
		return nil
	}
	text, _ := io.ReadAll(io.LimitReader(answer.Body, maxAnswer)) // a part of the reason is better than none
	return &refusal{
		status: answer.StatusCode, reason: reasonOf(string(text), request.URL, m.to.secret),
		retryAfter: retryafter.Of(answer.Header, m.now, maxRetryAfter),
	}
}

// reasonOf returns the start of an answer as one printable line. Servers often repeat the request, so the secret and
// the longer parts of the address are left out.
func reasonOf(text string, address *url.URL, secret []byte) string {
	const shortestSecret = 8
	parts := strings.FieldsFunc(address.RequestURI()+"/"+address.Path, func(r rune) bool { return strings.ContainsRune("/?&=", r) })
	parts = slices.DeleteFunc(parts, func(part string) bool { return len(part) < shortestSecret })
	password, _ := address.User.Password()
	for _, part := range append([]string{string(secret), password}, parts...) {
		if part != "" {
			text = strings.ReplaceAll(text, part, "…")
		}
	}
	return printable.Cut(strings.Join(strings.Fields(text), " "), maxReason)
}

func withoutAddress(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}

// id is the same for each attempt of a message, at whichever node.
func (g *group) id(cluster string) string {
	text := []byte(cluster + g.status())
	for _, e := range g.entries {
		text = e.Since.UTC().AppendFormat(append(text, e.ID...), time.RFC3339Nano)
	}
	sum := sha256.Sum256(text)
	return "msg_" + hex.EncodeToString(sum[:12])
}

// sign adds the fields of the Standard Webhooks specification.
func sign(h http.Header, secret []byte, id string, now time.Time, body []byte) {
	at := strconv.FormatInt(now.Unix(), 10)
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte(id + "." + at + "."))
	mac.Write(body)
	h.Set("Webhook-Id", id)
	h.Set("Webhook-Timestamp", at)
	h.Set("Webhook-Signature", "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
}
