package envoyattr_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/attribute/envoyattr"
)

// Policies match on these names. The expected value is that of v0.9.0.
func TestHashedNameNeverChanges(t *testing.T) {
	const want = "kkkkkkkkkkkkkkkkkkkkkkkkkkkkkkk:6de3c288691037361962041f2273f381"
	if got := envoyattr.Name(strings.Repeat("k", 200)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// This address is a part of a bucket's key. The expected value is that of v0.9.0.
func TestStandInAddressNeverChanges(t *testing.T) {
	const want = "100::b23a:6a84:39c0:dde5"
	if got := envoyattr.Value("client_ip", "unknown"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// This hash is a part of a bucket's key. The expected value is that of v0.9.0.
func TestKeyOfADescriptorNeverChanges(t *testing.T) {
	entries := []envoyattr.Entry{{Key: "user", Value: "ann"}, {Key: "path", Value: "/"}}
	const want = "2a4d9d4f688364dfc8d5eb00e3bbd4669c869f354994ccae0aa9b2a962f15543"
	if got := fmt.Sprintf("%x", envoyattr.Key(entries)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
