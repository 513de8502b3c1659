// Package released lists what somebody can use from outside: Go names, commands,
// the wire, metrics and more. Text files beside it keep these lists as they were in
// the last release, and its tests compare. It reads sources, with the help of go list.
package released

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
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
)

const module = "github.com/barrage-im/barrage"

// public are the packages that programs of others may import. The others are for
// ourselves, whatever their names say.
var public = []string{
	"filter", "protocol", "protocol/client", "protocol/client/clienttest", "protocol/history",
	"protocol/rpc", "protocol/token", "protocol/transport", "protocol/wire",
}

// A Tree is the source code of one version: the program and the public packages.
type Tree struct {
	packages []*source
	set      *token.FileSet
}

// source is a package with the types of everything in it.
type source struct {
	folder string // in the repository; "" is the program
	files  []*ast.File
	types  *types.Package
	info   *types.Info
	named  []*function // filled by functions
}

// listed is what go list says about a package.
type listed struct {
	ImportPath string
	Dir        string
	GoFiles    []string
	Export     string // file with the types of what it exports
	Error      *struct{ Err string }
}

// Read reads the version whose work tree is at root. The Go tool compiles what is not
// compiled yet.
func Read(ctx context.Context, root string) (*Tree, error) {
	args := []string{"list", "-e", "-export", "-deps", "-json=ImportPath,Dir,GoFiles,Export,Error", "."}
	for _, p := range public {
		if _, err := os.Stat(filepath.Join(root, p)); err == nil { // Compare reports a removed package as missing lines
			args = append(args, "./"+p)
		}
	}
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = root
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	exports := map[string]string{}
	var own []listed
	for d := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p listed
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		if p.Error != nil {
			return nil, fmt.Errorf("%s does not compile: %s", p.ImportPath, p.Error.Err)
		}
		exports[p.ImportPath] = p.Export
		if p.ImportPath == module || strings.HasPrefix(p.ImportPath, module+"/") {
			own = append(own, p)
		}
	}
	t := &Tree{set: token.NewFileSet()}
	imports := importer.ForCompiler(t.set, "gc", func(path string) (io.ReadCloser, error) {
		file := exports[path]
		if file == "" {
			file = exports["vendor/"+path] // what the standard library brings along
		}
		return os.Open(file)
	})
	for _, p := range own {
		s, err := t.check(p, imports)
		if err != nil {
			return nil, err
		}
		t.packages = append(t.packages, s)
	}
	return t, nil
}

func (t *Tree) check(p listed, imports types.Importer) (*source, error) {
	s := &source{folder: strings.TrimPrefix(strings.TrimPrefix(p.ImportPath, module), "/")}
	for _, name := range p.GoFiles {
		f, err := parser.ParseFile(t.set, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		s.files = append(s.files, f)
	}
	s.info = &types.Info{
		Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{},
		Instances: map[*ast.Ident]types.Instance{}, Selections: map[*ast.SelectorExpr]*types.Selection{},
	}
	var err error
	if s.types, err = (&types.Config{Importer: imports}).Check(p.ImportPath, t.set, s.files, s.info); err != nil {
		return nil, fmt.Errorf("%s: %w", p.ImportPath, err)
	}
	return s, nil
}

// calls visits every call in the program, with the function that it calls if that
// has a name, and the declaration that it stands in.
func (t *Tree) calls(visit func(s *source, in *ast.FuncDecl, call *ast.CallExpr, callee *types.Func)) {
	for _, s := range t.packages {
		for _, f := range s.files {
			for _, d := range f.Decls {
				in, _ := d.(*ast.FuncDecl)
				ast.Inspect(d, func(n ast.Node) bool {
					if call, ok := n.(*ast.CallExpr); ok {
						visit(s, in, call, s.callee(call))
					}
					return true
				})
			}
		}
	}
}

// callee is the function or method that a call names; nil for a value and a conversion.
func (s *source) callee(call *ast.CallExpr) *types.Func {
	name := calledName(call)
	if name == nil {
		return nil
	}
	f, _ := s.info.Uses[name].(*types.Func)
	return f
}

func calledName(call *ast.CallExpr) *ast.Ident {
	fun := ast.Unparen(call.Fun)
	switch f := fun.(type) {
	case *ast.IndexExpr: // a generic function with its types
		fun = f.X
	case *ast.IndexListExpr:
		fun = f.X
	}
	switch f := fun.(type) {
	case *ast.Ident:
		return f
	case *ast.SelectorExpr:
		return f.Sel
	}
	return nil
}
