package notify

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/file/smallfile"
	"github.com/weir-io/weir/internal/file/yamlfile"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// A Receiver is one place that is told of alerts.
type Receiver struct {
	Name, Type string

	url    string
	secret []byte // signs webhooks; PagerDuty's routing key; Alertmanager's bearer token
	least  int    // the lowest severity that it gets, as its place in severities
}

// Bounds of a file of receivers.
const (
	maxReceivers = 16
	maxDepth     = 4
	maxFile      = 256 << 10 // bytes
	minSecret    = 16        // bytes of a webhook's secret
)

const pagerDutyURL = "https://events.pagerduty.com/v2/enqueue"

var fieldNames = []string{"name", "type", "url", "url_file", "secret", "secret_file", "min_severity"}

// ReadReceivers reads a file of receivers. Its errors name file and line, and quote no address or secret.
func ReadReceivers(path string) ([]Receiver, error) {
	text, err := smallfile.Read(path)
	if err != nil {
		return nil, err
	}
	if len(text) > maxFile {
		return nil, fmt.Errorf("%s has more than %d KiB: give a file of at most %d receivers", path, maxFile>>10, maxReceivers)
	}
	file, bad := yamlfile.Parse(text, yamlfile.Options{Depth: maxDepth})
	if bad != nil {
		bad.File = path
		return nil, errors.New(bad.String())
	}
	var all []Receiver
	items, ok := yamlfile.Items(file, "receivers")
	if !ok || len(items) == 0 || len(items) > maxReceivers {
		return nil, fmt.Errorf("%s: want one field, receivers, with a list of 1 to %d, like\n"+
			"receivers:\n  - {name: ops, type: slack, url_file: slack.url}", path, maxReceivers)
	}
	var errs []error
	for _, item := range items {
		r, err := receiverOf(item, filepath.Dir(path))
		if err == nil && slices.ContainsFunc(all, func(other Receiver) bool { return other.Name == r.Name }) {
			err = fmt.Errorf("name %q appears twice: give each receiver its own", r.Name)
		}
		if all = append(all, r); err != nil {
			errs = append(errs, fmt.Errorf("%s:%d: %w", path, item.Line, err))
		}
	}
	return all, errors.Join(errs...)
}

// fieldsOf returns the fields of a receiver as they were written, with url and secret read from their files.
func fieldsOf(item *strictyaml.Node, dir string) (map[string]string, error) {
	fields, err := yamlfile.Fields(item, "a receiver", fieldNames)
	if err != nil {
		return nil, err
	}
	for _, name := range []string{"url", "secret"} {
		path := fields[name+"_file"]
		if path == "" {
			continue
		}
		if fields[name] != "" {
			return nil, fmt.Errorf("%s and %[1]s_file are both given: keep one", name)
		}
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
		text, err := smallfile.Read(path)
		if err != nil {
			return nil, fmt.Errorf("%s_file: %w", name, err)
		}
		if fields[name] = strings.TrimSpace(string(filetext.Decode(text))); fields[name] == "" {
			return nil, fmt.Errorf("%s_file: %s is empty", name, path)
		}
	}
	return fields, nil
}

func receiverOf(item *strictyaml.Node, dir string) (r Receiver, _ error) {
	fields, err := fieldsOf(item, dir)
	if err != nil {
		return r, err
	}
	r.Type = strings.ToLower(fields["type"])
	r.Name = cmp.Or(fields["name"], r.Type)
	k, known := kinds[r.Type]
	if !known {
		return r, fmt.Errorf("type %.16q is not one of %s", r.Type, strings.Join(slices.Sorted(maps.Keys(kinds)), ", "))
	}
	if !bounds.IsName(r.Name) {
		return r, fmt.Errorf("name %.80q is not a name: use %s", r.Name, bounds.NameRule)
	}
	if r.least = slices.Index(severities, strings.ToLower(cmp.Or(fields["min_severity"], k.least))); r.least < 0 {
		return r, fmt.Errorf("min_severity %.16q is not one of %s", fields["min_severity"], strings.Join(severities, ", "))
	}
	if r.url, err = addressOf(r.Type, fields["url"]); err != nil {
		return r, err
	}
	r.secret, err = secretOf(r.Type, fields["secret"])
	return r, err
}

var (
	// alertmanagerAPI matches the end of a path that already leads into Alertmanager's API.
	alertmanagerAPI = regexp.MustCompile(`/api/v[12](/alerts)?/?$`)
	pagerDutyHost   = regexp.MustCompile(`(?i)^events(\.\w+)?\.pagerduty\.com$`)
)

// unwrapped returns a pasted address without the blanks, quotes or angle brackets around it.
func unwrapped(text string) string {
	text = strings.TrimSpace(text)
	if last := len(text) - 1; last > 0 && slices.Contains([]string{`""`, "''", "<>"}, text[:1]+text[last:]) {
		return text[1:last]
	}
	return text
}

// addressOf returns where a receiver takes its messages.
func addressOf(kind, text string) (string, error) {
	if kind == pagerDuty && text == "" {
		return pagerDutyURL, nil
	}
	u, err := url.Parse(unwrapped(text))
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return "", errors.New("url is missing or no address: give one that begins with https:// or http://, or url_file")
	}
	u.Fragment = "" // as in the address of Alertmanager's own page
	switch {
	case kind == alertmanager:
		u.Path = alertmanagerAPI.ReplaceAllString(u.Path, "")
		u = u.JoinPath("/api/v2/alerts")
	case kind == pagerDuty && pagerDutyHost.MatchString(u.Host): // its other paths take other formats
		u.Path = "/v2/enqueue"
	}
	return u.String(), nil
}

// secretOf returns the bytes of a receiver's secret.
func secretOf(kind, text string) ([]byte, error) {
	secret := []byte(text)
	if encoded, ok := strings.CutPrefix(text, "whsec_"); ok && kind == webhook {
		var err error
		if secret, err = base64.StdEncoding.DecodeString(encoded); err != nil {
			return nil, errors.New("the secret begins with whsec_, but no base64 follows")
		}
	}
	switch {
	case strings.ContainsAny(text, "\r\n"):
		return nil, errors.New("the secret has several lines: give one")
	case kind == webhook && len(secret) < minSecret:
		return nil, fmt.Errorf("a webhook is signed: give secret or secret_file, with at least %d bytes", minSecret)
	case kind == pagerDuty && text == "":
		return nil, errors.New("PagerDuty needs the routing key of an integration: give it as secret or secret_file")
	case kind == slack && text != "":
		return nil, errors.New("the url of Slack is its secret: leave secret out")
	}
	return secret, nil
}
