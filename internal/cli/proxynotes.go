package cli

import (
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/alecthomas/kong"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/inprocess"
	"github.com/weir-io/weir/internal/cli/settings"
	"github.com/weir-io/weir/internal/proxy"
)

// proxyNotes holds what the doctor says of a proxy that runs its own node.
type proxyNotes struct {
	began   time.Time
	ofStart []inprocess.Note // complete before the node starts
	proxy   atomic.Pointer[proxy.Proxy]
}

// warn logs a flag or setting that has no effect, and keeps it for the doctor.
func (n *proxyNotes) warn(log *slog.Logger, message, key, value string) {
	log.Warn(message, key, value, condition.UntilRestart)
	n.ofStart = append(n.ofStart, inprocess.Note{Message: message, Details: key + "=" + value, Since: n.began})
}

// all is safe for concurrent use once the node starts.
func (n *proxyNotes) all() []inprocess.Note {
	p := n.proxy.Load()
	if p == nil {
		return n.ofStart
	}
	notice := p.Notice()
	if notice == nil {
		return n.ofStart
	}
	details := "peer=" + notice.Peer.String()
	if notice.Field != "" {
		details += " field=" + notice.Field
	}
	return append(slices.Clone(n.ofStart), inprocess.Note{Message: notice.Message, Details: details, Since: notice.Since})
}

// settingsOfBoth are the settings of a node for which the proxy has a flag of its own with the same name.
var settingsOfBoth = []string{
	"trusted-proxies", "public-cert", "public-key", "log-format",
	"jwt-issuer", "jwt-audience", "jwt-audiences", "jwt-audience-claim", "jwt-keys", "jwt-secret-file",
}

// warnOfSettings warns of the settings of the proxy's node that look as if they applied to the proxy.
func (n *proxyNotes) warnOfSettings(log *slog.Logger, ofProxy, ofNode *kong.Context) {
	for _, name := range settingsOfBoth {
		if settings.IsGiven(ofNode, name) && !settings.IsGiven(ofProxy, name) {
			n.warn(log, "a setting of --config reaches only the proxy's node: for the proxy's own requests, give the flag", "flag", "--"+name)
		}
	}
}

// warnOfVariables warns of the variables of weir serve that look as if they applied to the proxy.
func (c *proxyCmd) warnOfVariables(log *slog.Logger, parsed *kong.Context) {
	if os.Getenv("WEIR_TRUSTED_PROXIES") != "" && !settings.IsGiven(parsed, "trusted-proxies") {
		c.notes.warn(log, "the proxy does not read this variable: give --trusted-proxies", "variable", "WEIR_TRUSTED_PROXIES")
	}
	if os.Getenv("WEIR_CONFIG") != "" && c.Node.Policies != "" && !settings.IsOnCommandLine(parsed, "config") {
		c.notes.warn(log, "the proxy's node does not read this variable: give --config", "variable", "WEIR_CONFIG")
	}
}

// usualFields are the names of header fields that have no X- and may be written in lower case.
var usualFields = strings.Fields("authorization cookie host origin referer user-agent api-key apikey cf-connecting-ip true-client-ip")

// looksLikeField reports whether a constant looks like the name of a header field, or like a variable of nginx or Caddy.
func looksLikeField(value string) bool {
	lower := strings.ToLower(value)
	if slices.Contains(usualFields, lower) || strings.HasPrefix(lower, "x-") || strings.HasPrefix(value, "$") || strings.HasPrefix(value, "{") {
		return true
	}
	words := strings.Split(value, "-")
	lacksCapital := func(word string) bool { return word == "" || word[0] < 'A' || word[0] > 'Z' }
	return len(words) > 1 && value != strings.ToUpper(value) && !slices.ContainsFunc(words, lacksCapital)
}
