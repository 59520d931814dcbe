package repo

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"testing"
)

// opensSockets matches the names of libraries that open sockets or describe the machine without package netstack.
var opensSockets = regexp.MustCompile(`^(net\.(Dial\w*|Listen(Config|IP|Packet|TCP|UDP|Unix\w*)?)|tls\.(Dial\w*|Listen)|` +
	`grpc\.(Dial|DialContext|NewClient)|http\.ListenAndServe\w*|net\.Interface\w+|os\.Hostname)$`)

// withOwnSockets are the folders that may do so: the seam, and tools that always run beside real processes.
var withOwnSockets = []string{
	"internal/base/netstack", "internal/test/chaos", "examples", "internal/storage/snapshot/snapshottest",
	"internal/test/constantgrpc", "internal/test/distance", "internal/test/flood", "internal/test/process",
}

// A socket that is opened in another way would reach the machine's real ports from a test in virtual time.
func TestSocketsAreOpenedByNetstack(t *testing.T) {
	t.Parallel()
	for _, p := range packages(t) {
		if slices.ContainsFunc(withOwnSockets, func(dir string) bool { return below(dir, p.folder()) }) {
			continue
		}
		for _, file := range p.filesOfAllBuilds() {
			fset := token.NewFileSet()
			f, err := parser.ParseFile(fset, file, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for n := range ast.Preorder(f) {
				if name := bareSocket(n); name != "" {
					t.Errorf("%s: %s uses the machine's network without package netstack", fset.Position(n.Pos()), name)
				}
			}
		}
	}
}

// bareSocket returns the name by which a node of the syntax tree opens sockets without package netstack, or "".
func bareSocket(n ast.Node) string {
	switch n := n.(type) {
	case *ast.SelectorExpr:
		return opensSockets.FindString(types.ExprString(n))
	case *ast.CompositeLit:
		setsDialer := func(field ast.Expr) bool {
			pair, ok := field.(*ast.KeyValueExpr)
			return ok && types.ExprString(pair.Key) == "DialContext"
		}
		if n.Type != nil && types.ExprString(n.Type) == "http.Transport" && !slices.ContainsFunc(n.Elts, setsDialer) {
			return "an http.Transport without DialContext"
		}
	}
	return ""
}

func TestBareSocketsAreSeen(t *testing.T) {
	t.Parallel()
	for code, want := range map[string]bool{
		"net.Dial": true, "net.Dialer": true, "net.ListenUDP": true, "tls.Dial": true, "grpc.NewClient": true, "http.Transport{}": true,
		"net.InterfaceAddrs": true, "os.Hostname": true,
		"net.Listener": false, "grpc.DialOption": false, "netstack.Dial": false, "http.Transport{DialContext: netstack.Dialer()}": false,
	} {
		expr, err := parser.ParseExpr(code)
		if err != nil {
			t.Fatal(err)
		}
		if got := bareSocket(expr) != ""; got != want {
			t.Errorf("%s is reported: %t, want %t", code, got, want)
		}
	}
}
