package accesslog_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/simulate/accesslog"
)

func TestUser(t *testing.T) {
	const rest, object = ` [04/Mar/2026:10:00:07 +0000] "GET / HTTP/1.1" 200 1`, `{"ts":1772618407,"uri":"/",`
	for line, want := range map[string]string{
		"192.0.2.1 - ann" + rest:             "ann",
		"192.0.2.1 - -" + rest:               "",
		`192.0.2.1 - ""` + rest:              "",
		"192.0.2.1 id ann" + rest:            "ann",
		"shop:80 192.0.2.1 - ann lee" + rest: "ann lee",
		"host.example - ann" + rest:          "ann",
		object + `"remote_user":"ann"}`:      "ann",
		object + `"user_id":"ann"}`:          "ann",
		object + `"ClientUsername":"-"}`:     "",
	} {
		rec, err := accesslog.NewReader(strings.NewReader(line), accesslog.Format{}).Next()
		if got := maps.Collect(rec.Attributes())["user"]; err != nil || got != want {
			t.Errorf("%s: user %q, %v; want %q", line, got, err, want)
		}
	}
}
