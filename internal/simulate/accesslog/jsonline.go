package accesslog

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
)

// Names that [Format.Fields] has beside those of attributes.
const (
	fieldTime      = "time"
	fieldForwarded = "forwarded_for"
	fieldStatus    = "status"
	fieldUser      = "user"
)

// jsonFields are the fields of JSON lines by what they say: those of Caddy, Traefik and
// Istio, and the customary names of nginx and Envoy. The first that is there counts.
var jsonFields = map[string][]string{
	fieldTime:              {"StartUTC", "time_iso8601", "time_local", "msec", "ts", "time", "timestamp", "@timestamp", "start_time"},
	httpattr.NameClientIP:  {"request.client_ip", "request.remote_ip", "ClientHost", "ClientAddr", "remote_addr", "remote_ip", "client_ip", "clientip", "downstream_remote_address"},
	fieldForwarded:         {"request.headers.X-Forwarded-For", "request_X-Forwarded-For", "http_x_forwarded_for", "x_forwarded_for", "x-forwarded-for"},
	httpattr.NameMethod:    {"request.method", "RequestMethod", "request_method", "method"},
	httpattr.NamePath:      {"request.uri", "RequestPath", "request_uri", "uri", "path", "x-envoy-origin-path"},
	httpattr.NameHost:      {"request.host", "RequestHost", "http_host", "host", "server_name", "authority", ":authority"},
	fieldStatus:            {"status", "DownstreamStatus", "response_code"},
	httpattr.NameUserAgent: {"request.headers.User-Agent", "request_User-Agent", "http_user_agent", "user_agent", "user-agent"},
	httpattr.NameReferer:   {"request.headers.Referer", "request_Referer", "http_referer", "referer"},
	fieldUser:              {"user_id", "ClientUsername", "remote_user", "user"},
}

// dockerFields is the most fields of a line that Docker has wrapped: log, stream, time and attrs.
const dockerFields = 4

// parseJSON reads a line that is one JSON object.
func (f *Format) parseJSON(r *Record, line string) error {
	object, err := decode(line)
	if err != nil {
		return fmt.Errorf("json: %w", err)
	}
	if inner, ok := object["log"].(string); ok && object["stream"] != nil && len(object) <= dockerFields { // Docker's wrapping
		text := r.Text
		*r, err = f.parseLine(strings.TrimRight(inner, "\r\n"))
		r.Text = text
		return err
	}
	find := func(name string) string {
		if own, ok := f.Fields[name]; ok {
			return lookUp(object, own)
		}
		for _, field := range jsonFields[name] {
			if s := lookUp(object, field); s != "" {
				return s
			}
		}
		return ""
	}
	stamp := find(fieldTime)
	if stamp == "" {
		return fmt.Errorf("time: none of the fields %s is there", strings.Join(jsonFields[fieldTime], ", "))
	}
	if r.Time, r.Seconds, err = parseTime(stamp); err != nil {
		return err
	}
	method, target := find(httpattr.NameMethod), find(httpattr.NamePath)
	if method != "" && !isMethod(method) {
		r.flaw(fmt.Sprintf("method: %.20q is not one of HTTP", method))
		method = ""
	}
	if method != "" || target != "" {
		r.setTarget(method, target)
	} else {
		r.request(lookUp(object, "request"))
	}
	if host := find(httpattr.NameHost); host != "" {
		r.Request.Host = host
	}
	if status := find(fieldStatus); status != "0" || object["response_code"] == nil { // Envoy sent no answer
		r.setStatus(status)
	}
	r.UserAgent, r.Referer = find(httpattr.NameUserAgent), find(httpattr.NameReferer)
	r.User = find(fieldUser)
	client := find(httpattr.NameClientIP)
	if client == "" && r.Request.Target == "" && r.Request.Method == "" {
		return errors.New("request: no field for its client, method or path")
	}
	forwarded := find(fieldForwarded)
	if f.Fields[httpattr.NameClientIP] != "" || lookUp(object, "request.client_ip") != "" {
		forwarded = "" // the field says who the client is, proxies considered
	}
	if client == "" && object["start_time"] != nil { // an Envoy at the edge appends its peer
		client, forwarded = forwarded, ""
	}
	f.client(r, addresses(client), forwarded)
	for _, name := range slices.Sorted(maps.Keys(f.Fields)) {
		if _, known := jsonFields[name]; known {
			continue
		}
		if value := lookUp(object, f.Fields[name]); value != "" {
			r.More = append(r.More, Attribute{name, value})
		}
	}
	return nil
}

// decode reads a JSON object. nginx writes \x1b for control characters unless it is told
// to escape for JSON.
func decode(line string) (object map[string]any, err error) {
	read := func(text string) error {
		d := json.NewDecoder(strings.NewReader(text))
		d.UseNumber()
		return d.Decode(&object)
	}
	if err = read(line); err != nil && strings.Contains(line, `\x`) {
		object = nil
		err = read(strings.ReplaceAll(line, `\x`, `\u00`))
	}
	return object, err
}

// lookUp returns the value of a field as text, "" for none. Dots lead into objects; a
// field may have dots in its own name. Several values, as those of a header, are a list
// with commas.
func lookUp(object map[string]any, field string) string {
	if v, ok := object[field]; ok {
		return text(v)
	}
	for i := range len(field) {
		if field[i] != '.' {
			continue
		}
		if inner, ok := object[field[:i]].(map[string]any); ok {
			if s := lookUp(inner, field[i+1:]); s != "" {
				return s
			}
		}
	}
	return ""
}

func text(v any) string {
	switch v := v.(type) {
	case string:
		return filled(v)
	case json.Number:
		return v.String()
	case bool:
		return fmt.Sprint(v)
	case []any:
		var all []string
		for _, item := range v {
			if s := text(item); s != "" {
				all = append(all, s)
			}
		}
		return strings.Join(all, ", ")
	}
	return ""
}
