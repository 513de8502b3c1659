package released

import (
	"go/ast"
	"go/types"
	"strings"
)

// codecs are functions that write or read a value whose type says what people see. The
// number is the position of that value among the arguments.
type codecs map[string]int

const jwt = "github.com/golang-jwt/jwt/v5"

var (
	jsonCodecs = codecs{
		"encoding/json.Marshal": 0, "encoding/json.MarshalIndent": 0, "(*encoding/json.Encoder).Encode": 0,
		"encoding/json.Unmarshal": 1, "(*encoding/json.Decoder).Decode": 0,
		jwt + ".NewWithClaims": 1, "(*" + jwt + ".Parser).ParseWithClaims": 1,
	}
	yamlCodecs = codecs{module + "/protocol/ops.ReadYAML": 1, module + "/protocol/ops.ParseYAML": 2}
)

// A value is an argument of a codec. It is described by its type or, for a map literal,
// by the keys in that literal.
type value struct {
	owner   string // the type's name, or that of the function where it has none
	of      types.Type
	literal *ast.CompositeLit
	in      *source
}

// values finds what goes through the codecs, also by way of helpers that take anything.
func (t *Tree) values(through codecs) []value {
	f := &finder{t: t, through: codecs{}, seen: map[ast.Expr]bool{}}
	for name, at := range through {
		f.through[name] = at
	}
	for more := true; more; {
		known := len(f.through)
		t.calls(func(s *source, in *ast.FuncDecl, call *ast.CallExpr, callee *types.Func) {
			if callee == nil {
				return
			}
			if at, ok := f.through[callee.Origin().FullName()]; ok && at < len(call.Args) {
				f.follow(s, in, call.Args[at])
			}
		})
		more = len(f.through) > known
	}
	return f.found
}

type finder struct {
	t       *Tree
	through codecs
	seen    map[ast.Expr]bool
	found   []value
}

// follow records the value of an expression. If its type is an interface, it looks for
// the concrete type in the variable or the call that the value comes from.
func (f *finder) follow(s *source, in *ast.FuncDecl, e ast.Expr) {
	e = ast.Unparen(e)
	if f.seen[e] {
		return
	}
	f.seen[e] = true
	t := s.info.TypeOf(e)
	if literal, ok := e.(*ast.CompositeLit); ok {
		if _, isMap := t.Underlying().(*types.Map); isMap {
			f.found = append(f.found, value{owner: s.owner(in, t), literal: literal, in: s})
			return
		}
	}
	if !types.IsInterface(t) {
		f.found = append(f.found, value{owner: s.owner(in, t), of: t, in: s})
		return
	}
	switch e := e.(type) {
	case *ast.Ident:
		if in != nil {
			f.variable(s, in, s.info.Uses[e])
		}
	case *ast.CallExpr:
		f.results(s.callee(e), 0)
	}
}

// variable follows every value that is assigned to v. If v is a parameter, the function
// becomes a codec itself, so that the arguments of its callers are followed.
func (f *finder) variable(s *source, in *ast.FuncDecl, v types.Object) {
	self, ok := s.info.Defs[in.Name].(*types.Func)
	if !ok {
		return
	}
	for i := range self.Signature().Params().Len() {
		if self.Signature().Params().At(i) == v {
			f.through[self.FullName()] = i
			return
		}
	}
	ast.Inspect(in, func(n ast.Node) bool {
		a, ok := n.(*ast.AssignStmt)
		if !ok {
			return true
		}
		for i, left := range a.Lhs {
			name, ok := left.(*ast.Ident)
			if !ok || s.info.ObjectOf(name) != v {
				continue
			}
			if len(a.Rhs) == len(a.Lhs) {
				f.follow(s, in, a.Rhs[i])
			} else if call, ok := a.Rhs[0].(*ast.CallExpr); ok {
				f.results(s.callee(call), i)
			}
		}
		return true
	})
}

// results follows the result with index at in each return statement of one of our
// functions.
func (f *finder) results(callee *types.Func, at int) {
	if callee == nil {
		return
	}
	for _, s := range f.t.packages {
		for _, function := range s.functions() {
			self, ok := function.name.(*types.Func)
			if !ok || self.FullName() != callee.Origin().FullName() || function.decl == nil {
				continue
			}
			ast.Inspect(function.body, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.FuncLit:
					return false // its return statements are not those of callee
				case *ast.ReturnStmt:
					if at < len(n.Results) && len(n.Results) == self.Signature().Results().Len() {
						f.follow(s, function.decl, n.Results[at])
					} else if len(n.Results) == 1 {
						if call, ok := n.Results[0].(*ast.CallExpr); ok {
							f.results(s.callee(call), at)
						}
					}
				}
				return true
			})
		}
	}
}

// owner names a type for people: federation/view.Room, or the function that makes it for
// what has no name.
func (s *source) owner(in *ast.FuncDecl, t types.Type) string {
	for {
		t = types.Unalias(t)
		if n, ok := t.(*types.Named); ok {
			if n.Obj().Pkg() == nil {
				return n.Obj().Name()
			}
			return strings.TrimPrefix(n.Obj().Pkg().Path(), module+"/") + "." + n.Obj().Name()
		}
		switch u := t.(type) {
		case *types.Pointer:
			t = u.Elem()
			continue
		case *types.Slice:
			t = u.Elem()
			continue
		}
		name := s.folder
		if in != nil {
			name += "." + in.Name.Name
		}
		return name
	}
}

// members lists the members of a value, with its owner before each.
func (v value) members(f format) []string {
	var lines []string
	if v.literal == nil {
		f.add(&lines, "", v.of, nil)
	}
	r := reader{s: v.in}
	for _, element := range v.elements() {
		if name, ok := r.text(element.Key); ok {
			f.add(&lines, name, v.in.info.TypeOf(element.Value), nil)
		}
	}
	for i := range lines {
		lines[i] = v.owner + ": " + lines[i]
	}
	return lines
}

func (v value) elements() (list []*ast.KeyValueExpr) {
	if v.literal == nil {
		return nil
	}
	for _, e := range v.literal.Elts {
		if kv, ok := e.(*ast.KeyValueExpr); ok {
			list = append(list, kv)
		}
	}
	return list
}
