package bounds_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/base/bounds"
)

func TestIsName(t *testing.T) {
	rule := regexp.MustCompile(`^[A-Za-z0-9_.:-]{1,64}$`)
	names := []string{"", "a", "client_ip", "x-plan", "a:b.c", "a b", "é", "a\n", strings.Repeat("x", 64), strings.Repeat("x", 65)}
	for c := range 256 {
		names = append(names, string([]byte{byte(c)}))
	}
	for _, s := range names {
		if got, want := bounds.IsName(s), rule.MatchString(s); got != want {
			t.Errorf("IsName(%q) = %v, want %v", s, got, want)
		}
	}
}
