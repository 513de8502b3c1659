package released

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// compiled is the compiler's type information about some packages and all that they import.
type compiled struct {
	types.Importer
	positions *token.FileSet
	ours      []listed // the packages of this module
}

// listed is what "go list" says about a package.
type listed struct {
	ImportPath, Dir, Export string
	GoFiles                 []string
}

func compile(t *testing.T, packages ...string) *compiled {
	list := exec.CommandContext(t.Context(), "go", append([]string{"list", "-export", "-deps", "-json=ImportPath,Dir,Export,GoFiles"}, packages...)...)
	list.Stderr = t.Output()
	out, err := list.Output()
	check(t, err)

	c := &compiled{positions: token.NewFileSet()}
	exports := map[string]string{}
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p listed
		check(t, d.Decode(&p))
		exports[p.ImportPath] = p.Export
		if strings.HasPrefix(p.ImportPath, module) {
			c.ours = append(c.ours, p)
		}
	}

	c.Importer = importer.ForCompiler(c.positions, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	return c
}

// structs returns the structs that the program uses, and the slices of them. Export data lacks
// unexported types, so it runs the type checker. It leaves out protobuf messages, whose encoding does not
// follow their JSON tags, and the objects of Kubernetes, whose format we do not control.
func structs(t *testing.T) (all []types.Type) {
	c := compile(t, ".")
	seen := map[types.Type]bool{}

	for _, p := range c.ours {
		var files []*ast.File
		for _, name := range p.GoFiles {
			f, err := parser.ParseFile(c.positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			check(t, err)
			files = append(files, f)
		}

		info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
		_, err := (&types.Config{Importer: c}).Check(p.ImportPath, c.positions, files, info)
		check(t, err)

		for _, v := range info.Types {
			element := v.Type
			if slice, ok := element.(*types.Slice); ok {
				element = slice.Elem()
			}
			if pointer, ok := element.(*types.Pointer); ok {
				element = pointer.Elem()
			}

			s, ok := element.Underlying().(*types.Struct)
			if !ok || seen[v.Type] {
				continue
			}
			seen[v.Type] = true
			if !strings.Contains(s.String(), "protobuf:") && !strings.Contains(v.Type.String(), "k8s.io/") {
				all = append(all, v.Type)
			}
		}
	}
	return all
}
