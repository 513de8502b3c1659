package released

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/types"
	"regexp"
	"strings"
)

// texts visits the constant strings of the program. A constant expression such as
// "BARRAGE_" + "CONFIG" is visited as a whole, and its parts are not.
func (t *Tree) texts(visit func(text string)) {
	for _, s := range t.packages {
		for _, f := range s.files {
			ast.Inspect(f, func(n ast.Node) bool {
				e, ok := n.(ast.Expr)
				if !ok {
					return true
				}
				v := s.info.Types[e].Value
				if v == nil || v.Kind() != constant.String {
					return true
				}
				visit(constant.StringVal(v))
				return false
			})
		}
	}
}

// between matches the names that processes and clients exchange outside the protobuf
// schemas: ALPN protocols, WebSocket subprotocols, identities, and keys of gRPC metadata.
var between = regexp.MustCompile(`^(barrage(-raft)?/\d+|barrage\.v\d+\.[a-z]+|barrage-(actor|forwarded)|spiffe://barrage/)$`)

// variable matches the whole name of one of our environment variables.
var variable = regexp.MustCompile(`^BARRAGE_[A-Z_]*[A-Z]$`)

// environment lists the variables that the program reads by their whole names. Those
// that stand for flags are listed with the commands.
func (t *Tree) environment() (lines []string) {
	t.texts(func(text string) {
		if variable.MatchString(text) {
			lines = append(lines, text)
		}
	})
	t.calls(func(s *source, _ *ast.FuncDecl, call *ast.CallExpr, callee *types.Func) {
		if callee == nil || callee.FullName() != "os.Getenv" && callee.FullName() != "os.LookupEnv" {
			return
		}
		if name, ok := (&reader{s: s}).text(call.Args[0]); ok {
			lines = append(lines, name)
		}
	})
	return lines
}

// disk lists the names of files and directories, the magic strings of our file formats,
// and the first bytes of keys in the stores of core nodes. The format of the stored
// values is checked with the files in core/room/testdata.
func (t *Tree) disk() (lines []string) {
	t.calls(func(s *source, _ *ast.FuncDecl, call *ast.CallExpr, callee *types.Func) {
		if callee == nil || callee.FullName() != "path/filepath.Join" {
			return
		}
		for _, arg := range call.Args {
			ast.Inspect(arg, func(n ast.Node) bool { // "shard-%d" is within a Sprintf
				e, ok := n.(ast.Expr)
				if !ok {
					return true
				}
				name, ok := (&reader{s: s}).text(e)
				if ok {
					lines = append(lines, "file "+name)
				}
				return !ok
			})
		}
	})
	for _, s := range t.packages {
		for _, o := range s.info.Defs {
			c, ok := o.(*types.Const)
			if !ok {
				continue
			}
			switch name := strings.ToLower(c.Name()); {
			case strings.HasSuffix(name, "magic") && c.Val().Kind() == constant.String:
				lines = append(lines, fmt.Sprintf("beginning %q", constant.StringVal(c.Val())))
			case strings.HasPrefix(name, "key") && c.Type() == types.Typ[types.UntypedRune]:
				n, _ := constant.Int64Val(c.Val())
				lines = append(lines, fmt.Sprintf("keys of %s: %q", s.folder, rune(n)))
			}
		}
	}
	return lines
}

// wordLists lists the directives and options that people write into word lists, and
// their actions: the tables of package filter that hold them.
func (t *Tree) wordLists() (lines []string) {
	for _, s := range t.packages {
		if s.folder != "filter" {
			continue
		}
		for _, f := range s.files {
			for _, d := range f.Decls {
				ast.Inspect(d, func(n ast.Node) bool {
					v, ok := n.(*ast.ValueSpec)
					if !ok || len(v.Values) != 1 {
						return true
					}
					table, ok := v.Values[0].(*ast.CompositeLit)
					if !ok {
						return false
					}
					for _, e := range table.Elts {
						if word, ok := (&reader{s: s}).text(e); ok {
							lines = append(lines, s.folder+"."+v.Names[0].Name+": "+word)
						}
					}
					return false
				})
			}
		}
	}
	return lines
}
