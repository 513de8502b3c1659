package rules_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"testing"
)

// mayBuildHTTP has the folders and files that may build HTTP clients and servers by hand.
var mayBuildHTTP = []string{
	"protocol/peer/outbound",
	"protocol/peer/httpserver",
	"fleet/gitops/reach/pod.go", // client-go builds the transport, from the kubeconfig
	"fleet/test",
	"docs/examples", // users copy them
}

var (
	httpTypes     = []string{"Client", "Transport", "Server"}
	httpShortcuts = []string{"DefaultClient", "DefaultTransport", "Get", "Head", "Post", "PostForm", "ListenAndServe", "ListenAndServeTLS", "Serve", "ServeTLS"}
)

// A client that is built by hand ignores the operator's proxy and CAs, and such a server may hide its panics.
func TestHTTPClientsAndServersHaveOneConstructor(t *testing.T) {
	allowed := 0
	for _, p := range listPackages(t) {
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}

			path := p.folder() + "/" + name
			for _, use := range handBuiltHTTP(file) {
				if slices.ContainsFunc(mayBuildHTTP, func(place string) bool { return within(path, place) }) {
					allowed++
				} else {
					t.Errorf("%s uses http.%s; call outbound.NewClient or httpserver.New", path, use)
				}
			}
		}
	}
	if allowed == 0 {
		t.Error("not even the constructors were found; the test looks for the wrong thing")
	}
}

// handBuiltHTTP returns the names of net/http with which a file creates a client or a server, or uses the default one.
func handBuiltHTTP(file *ast.File) (uses []string) {
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.StarExpr:
			return false // a pointer type creates nothing
		case *ast.SelectorExpr:
			owner, ok := n.X.(*ast.Ident)
			if ok && owner.Name == "http" && slices.Contains(slices.Concat(httpTypes, httpShortcuts), n.Sel.Name) {
				uses = append(uses, n.Sel.Name)
			}
		}
		return true
	})
	return uses
}
