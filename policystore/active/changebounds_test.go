package active

import (
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/errtest"
)

func TestNewBoundsRefuseOnlyChanges(t *testing.T) {
	in := repeated("a", 1, "response: {body: x, content_type: "+strings.Repeat("a", 5000)+"}, "+oneLimit)
	if _, err := new(Compiler).tryDocument("", &in); !errtest.Contains(err, "5001 bytes") {
		t.Errorf("a change with a content type of 5,000 bytes is taken, or the error is wrong: %v", err)
	}
	if _, err := parse("", []byte(in.Text)); err != nil {
		t.Errorf("the same document from the log: %v", err)
	}
}
