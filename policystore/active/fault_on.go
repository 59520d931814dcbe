//go:build faultinject

package active

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/policy/document"
)

// injected makes this process fail as WEIR_FAULT says, for trying out what a cluster does then:
// compile-panic:POLICY panics while documents with a policy of that name are compiled, and
// compile-slow:POLICY takes longer than a compilation may.
var injected = func(docs []*document.Document) {
	fault, name, _ := strings.Cut(os.Getenv("WEIR_FAULT"), ":")
	if !slices.ContainsFunc(docs, func(d *document.Document) bool {
		return slices.ContainsFunc(d.Policies, func(p document.Policy) bool { return p.Name == name })
	}) {
		return
	}
	switch fault {
	case "compile-panic":
		panic(fmt.Sprintf("WEIR_FAULT: policy %s", name))
	case "compile-slow":
		time.Sleep(2 * compileTime)
	}
}
