package rules_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strings"
	"testing"
)

// Processes that serve keep times as numbers by protocol/ops/steady. By the wall clock,
// connections would be closed and users refused whenever somebody sets a clock.
func TestServersCountTimeEvenly(t *testing.T) {
	looked := 0
	for _, p := range listPackages(t) {
		if part, _, _ := strings.Cut(p.folder(), "/"); part != "core" && part != "edge-node" {
			continue
		}
		for _, name := range p.GoFiles {
			looked++
			set := token.NewFileSet()
			file, err := parser.ParseFile(set, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for _, at := range daysAsNumbers(file) {
				t.Errorf("%s/%s, line %d: UnixNano is by the wall clock; use steady.Nano", p.folder(), name, set.Position(at).Line)
			}
		}
	}
	if looked == 0 {
		t.Fatal("no file was found")
	}
}

// daysAsNumbers finds where UnixNano is called, but for the age of a file.
func daysAsNumbers(file *ast.File) (at []token.Pos) {
	ast.Inspect(file, func(n ast.Node) bool {
		s, ok := n.(*ast.SelectorExpr)
		if !ok || s.Sel.Name != "UnixNano" {
			return true
		}
		if of, ok := s.X.(*ast.CallExpr); ok {
			if f, ok := of.Fun.(*ast.SelectorExpr); ok && f.Sel.Name == "ModTime" {
				return true
			}
		}
		at = append(at, s.Pos())
		return true
	})
	return at
}
