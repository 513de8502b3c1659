package room

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"slices"
	"testing"

	actions "github.com/barrage-im/barrage/protocol/action"
)

func TestKindsHaveOneRowEach(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "keyspace/kinds.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	names := map[byte]string{}
	for node := range ast.Preorder(file) {
		spec, ok := node.(*ast.ValueSpec)
		if !ok {
			continue
		}
		name, prefix := spec.Names[0].Name, spec.Values[0].(*ast.BasicLit).Value[1]
		if other := names[prefix]; other != "" {
			t.Errorf("%s and %s have the same prefix", name, other)
		}
		names[prefix] = name
		if k := kindOf[prefix]; k.load == nil || k.split == nil || k.rebase == nil {
			t.Errorf("keyspace.%s needs a complete row in kinds.go", name)
		}
	}
	if len(names) != len(kinds) {
		t.Errorf("%d constants, %d rows", len(names), len(kinds))
	}
}

func TestActionsHaveOneHandlerEach(t *testing.T) {
	names := actions.Names(func(actions.Action) bool { return true })
	got, want := slices.Sorted(maps.Keys(New(1).moderator.actions)), slices.Sorted(slices.Values(names))
	if !slices.Equal(got, want) {
		t.Errorf("handlers for %v, want %v", got, want)
	}
}
