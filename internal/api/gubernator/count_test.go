package gubernator

import (
	"strings"
	"testing"
)

func TestItemsAreCountedBeforeTheyAreDecoded(t *testing.T) {
	items := func(n int, item string) string { return `{"requests":[` + strings.Repeat(item+",", n-1) + item }
	for _, tt := range []struct {
		name, body string
		want       bool
	}{
		{"the most", items(maxItems, `{"name":"\"{{","metadata":{}}`) + "]}", false},
		{"one more", items(maxItems+1, "{}") + "]}", true},
		{"cut off", items(maxItems+1, "{}"), true},
		{"followed by an empty list", items(maxItems+1, "{}") + `],"Requests":[]}`, true},
	} {
		if got := tooManyItems([]byte(tt.body)); got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}
