package released

import (
	"fmt"
	"go/constant"
	"go/types"
	"slices"
	"strings"
)

// goNames lists the exported names of the public packages with their types. known are
// the types that a release had, by folder and name: one that has moved since, and has
// an alias where it was, is still called by the old name.
func (t *Tree) goNames(known map[string]bool) []string {
	w := &goWriter{names: map[string]string{}}
	for _, s := range t.packages {
		if slices.Contains(public, s.folder) {
			w.aliases(s, known)
		}
	}
	for _, s := range t.packages {
		if slices.Contains(public, s.folder) {
			w.list(t, s)
		}
	}
	return w.lines
}

type goWriter struct {
	names map[string]string // type by its place → what a release called it
	lines []string
}

func (w *goWriter) aliases(s *source, known map[string]bool) {
	for _, name := range s.types.Scope().Names() {
		o, ok := s.types.Scope().Lookup(name).(*types.TypeName)
		if !ok || !o.Exported() || !o.IsAlias() {
			continue
		}
		n, ok := types.Unalias(o.Type()).(*types.Named)
		if !ok || n.Obj().Pkg() == nil {
			continue
		}
		path, old := n.Obj().Pkg().Path()+"."+n.Obj().Name(), s.folder+"."+name
		if at, ours := strings.CutPrefix(path, module+"/"); ours && known[old] && !known[at] {
			w.names[path] = old
		}
	}
}

func (w *goWriter) add(format string, args ...any) {
	w.lines = append(w.lines, fmt.Sprintf(format, args...))
}

func (w *goWriter) list(t *Tree, s *source) {
	w.add("%s package %s", s.folder, s.types.Name())
	for _, name := range s.types.Scope().Names() {
		o := s.types.Scope().Lookup(name)
		if !o.Exported() {
			continue
		}
		switch o := o.(type) {
		case *types.Const:
			value := o.Val().ExactString()
			if o.Val().Kind() == constant.String {
				value = fmt.Sprintf("%q", constant.StringVal(o.Val()))
			}
			w.add("%s const %s %s = %s", s.folder, name, w.text(o.Type()), value)
		case *types.Var:
			w.add("%s var %s %s", s.folder, name, w.text(o.Type()))
		case *types.Func:
			w.add("%s func %s%s", s.folder, name, w.signature(o.Signature()))
		case *types.TypeName:
			w.typeName(s.folder, o, strings.HasSuffix(t.set.Position(o.Pos()).Filename, ".pb.go"))
		}
	}
}

func (w *goWriter) typeName(folder string, o *types.TypeName, generated bool) {
	switch u := o.Type().Underlying().(type) {
	case *types.Struct:
		w.add("%s type %s struct", folder, o.Name())
		for f := range u.Fields() {
			if f.Exported() {
				w.add("%s field %s.%s %s", folder, o.Name(), f.Name(), w.text(f.Type()))
			}
		}
	case *types.Interface:
		w.add("%s type %s interface", folder, o.Name())
		var all []string
		for m := range u.Methods() {
			all = append(all, m.Name())
			generated = generated || !m.Exported()
		}
		if !generated { // a new method would break implementations in other programs
			w.add("%s type %s interface with nothing but %s", folder, o.Name(), strings.Join(all, ", "))
		}
	default:
		w.add("%s type %s %s", folder, o.Name(), w.text(u))
	}
	if types.IsInterface(o.Type()) {
		w.methods(folder, o.Name(), types.NewMethodSet(o.Type()), nil)
		return
	}
	w.methods(folder, o.Name(), types.NewMethodSet(types.NewPointer(o.Type())), types.NewMethodSet(o.Type()))
}

// methods lists the exported methods in all. One that is not in ofValue needs a pointer,
// and is marked with a star.
func (w *goWriter) methods(folder, name string, all, ofValue *types.MethodSet) {
	for m := range all.Methods() {
		f, ok := m.Obj().(*types.Func)
		if !ok || !f.Exported() {
			continue
		}
		star := ""
		if ofValue != nil && ofValue.Lookup(f.Pkg(), f.Name()) == nil {
			star = "*"
		}
		signature, _ := m.Type().(*types.Signature)
		w.add("%s method %s%s.%s%s", folder, star, name, f.Name(), w.signature(signature))
	}
}
