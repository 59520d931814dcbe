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
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// sendTime bounds one attempt.
const sendTime = 10 * time.Second

// send posts one message. asked is how long the receiver wants to be left alone. Errors hold no address, since
// that of Slack is a secret.
func (n *Notifier) send(ctx context.Context, r *Receiver, g group) (asked time.Duration, _ error) {
	now, cluster := n.now(), n.cfg.Cluster()
	body, err := json.Marshal(kinds[r.Type].body(message{g, r, cluster, now}))
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, sendTime)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, r.url, bytes.NewReader(body))
	if err != nil {
		return 0, withoutAddress(err)
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", "weir")
	switch {
	case r.Type == webhook:
		sign(request.Header, r.secret, g.id(cluster), now, body)
	case r.Type == alertmanager && len(r.secret) > 0:
		request.Header.Set("Authorization", "Bearer "+string(r.secret))
	}
	answer, err := n.client.Do(request)
	if errors.Is(err, context.DeadlineExceeded) {
		return 0, fmt.Errorf("the receiver did not answer within %v", sendTime)
	}
	if err != nil {
		return 0, withoutAddress(err)
	}
	_ = answer.Body.Close() // the status says all
	if answer.StatusCode/100 == 2 {
		return 0, nil
	}
	seconds, _ := strconv.ParseUint(answer.Header.Get("Retry-After"), 10, 16) // 0 if it is absent or a date
	return time.Duration(seconds) * time.Second, fmt.Errorf("the receiver answered %d %s", answer.StatusCode, http.StatusText(answer.StatusCode))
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
