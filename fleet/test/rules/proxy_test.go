package rules_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"testing"
)

// gRPC goes through the proxy of the environment (HTTPS_PROXY) unless it is told not
// to, or has a dialer of its own. That proxy is for the way out of a cluster, and knows
// no core node.
func TestProcessesReachEachOtherWithoutAProxy(t *testing.T) {
	clients := 0
	for _, p := range listPackages(t) {
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for _, d := range file.Decls {
				f, ok := d.(*ast.FuncDecl)
				if !ok {
					continue
				}
				switch uses := grpcNames(f); {
				case !uses["NewClient"]:
				case !uses["WithNoProxy"] && !uses["WithContextDialer"]:
					t.Errorf("%s/%s: %s dials with gRPC through HTTPS_PROXY; add grpc.WithNoProxy()", p.folder(), name, f.Name.Name)
				default:
					clients++
				}
			}
		}
	}
	if clients == 0 {
		t.Error("no gRPC client was found; the test looks for the wrong thing")
	}
}

// grpcNames are the names of package grpc that a function uses.
func grpcNames(f *ast.FuncDecl) map[string]bool {
	names := map[string]bool{}
	ast.Inspect(f, func(n ast.Node) bool {
		if s, ok := n.(*ast.SelectorExpr); ok {
			if x, ok := s.X.(*ast.Ident); ok && x.Name == "grpc" {
				names[s.Sel.Name] = true
			}
		}
		return true
	})
	return names
}
