package rules_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strings"
	"testing"
)

// localTimes are the places that show people a time of day without its zone, and why.
var localTimes = map[string]string{
	"protocol/cmd/chat/text.go": "lines of a chat; /help says whose time it is",
}

// Operators compare times of several machines, and read them in other countries: what
// shows one says its zone, as human.Time does.
func TestTimesAreShownWithTheirZone(t *testing.T) {
	formats := 0
	for _, p := range listPackages(t) {
		for _, name := range p.GoFiles {
			set := token.NewFileSet()
			file, err := parser.ParseFile(set, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			ast.Inspect(file, func(n ast.Node) bool {
				call, ok := n.(*ast.CallExpr)
				if !ok || len(call.Args) != 1 {
					return true
				}
				if f, ok := call.Fun.(*ast.SelectorExpr); !ok || f.Sel.Name != "Format" {
					return true
				}
				formats++
				at := p.folder() + "/" + name
				switch {
				case !withoutZone(call.Args[0]):
				case localTimes[at] != "": // on purpose
				default:
					t.Errorf("%s, line %d: a time without its zone; use human.Time", at, set.Position(call.Pos()).Line)
				}
				return true
			})
		}
	}
	if formats == 0 {
		t.Error("no formatted time was found; the test looks for the wrong thing")
	}
}

// withoutZone reports whether a layout has a time of day and no zone.
func withoutZone(layout ast.Expr) bool {
	switch l := layout.(type) {
	case *ast.BasicLit:
		zone := strings.Contains(l.Value, "Z07") || strings.Contains(l.Value, "MST") || strings.Contains(l.Value, "UTC")
		return strings.Contains(l.Value, "15:04") && !zone
	case *ast.SelectorExpr:
		switch l.Sel.Name {
		case "DateTime", "TimeOnly", "Kitchen", "ANSIC", "Stamp", "StampMilli", "StampMicro", "StampNano":
			return true
		}
	}
	return false
}
