package released

import (
	"cmp"
	"fmt"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// goAPI lists the exported names of the packages in go.txt, from the compiler's export data.
func goAPI(t *testing.T) (lines []string) {
	var public, args []string
	for _, line := range read(t, "go") {
		if f := strings.Fields(line); f[1] == "package" {
			public = append(public, f[0])
			args = append(args, "./"+f[0])
		}
	}

	for dir, page := range imported(pages(t)) {
		if isPackage(dir) && !slices.Contains(public, dir) {
			t.Errorf("%s tells users to import %s, so it is API. Add the line \"%[2]s package NAME\" to %s/go.txt.", page, dir, folder)
		}
	}

	c := compile(t, args...)
	w := goWriter{public: public, positions: c.positions, aliases: map[string]string{}}
	var objects []types.Object
	for _, dir := range public {
		p, err := c.Import(module + "/" + dir)
		check(t, err)
		lines = append(lines, dir+" package "+p.Name())
		for _, name := range p.Scope().Names() {
			if token.IsExported(name) {
				objects = append(objects, p.Scope().Lookup(name))
				w.noteAlias(p.Scope().Lookup(name))
			}
		}
	}

	for _, o := range objects {
		for _, line := range w.describe(o) {
			lines = append(lines, w.qualifier(o.Pkg())+" "+line)
		}
	}
	return lines
}

// A goWriter formats declarations. It omits what callers do not depend on: the names of parameters,
// and the import paths of our packages that are not public.
type goWriter struct {
	public    []string
	positions *token.FileSet
	aliases   map[string]string // a type's name → the one name under which it is listed
}

// noteAlias lets a type keep its public name when it moves and an alias stays behind.
func (w goWriter) noteAlias(o types.Object) {
	alias, isAlias := o.Type().(*types.Alias)
	target, named := types.Unalias(o.Type()).(*types.Named)
	if !isAlias || alias.Obj() != o || !named {
		return
	}

	// The target is listed under the alias's name, unless users can name the target themselves:
	// because it is built in, from another module, or in a public package.
	from := types.TypeString(target, w.qualifier)
	to := types.TypeString(alias, w.qualifier)
	if p := target.Obj().Pkg(); p == nil || !strings.HasPrefix(p.Path(), module) || slices.Contains(w.public, w.qualifier(p)) {
		from, to = to, from
	}
	w.aliases[from] = to
}

// qualifier returns the prefix for a package's types: the folder of a public package of ours, only the name
// of our other packages, and the import path of a package from another module.
func (w goWriter) qualifier(p *types.Package) string {
	dir, ours := strings.CutPrefix(p.Path(), module+"/")
	if ours && !slices.Contains(w.public, dir) {
		return p.Name()
	}
	return dir
}

var (
	parameterName = regexp.MustCompile(`(\(|, )(?:(chan )|[\w#~]+ )`)
	singleResult  = regexp.MustCompile(`\) \(([^(),]*)\)`)
	typeName      = regexp.MustCompile(`\w[\w/.-]*`)
	basicAliases  = map[string]string{"byte": "uint8", "rune": "int32"}
)

func (w goWriter) text(t types.Type) string {
	text := types.TypeString(t, w.qualifier)
	if strings.HasPrefix(text, "untyped ") {
		return text
	}

	// For example, "func(a int) (err error)" becomes "func(int) error".
	text = singleResult.ReplaceAllString(parameterName.ReplaceAllString(text, "$1$2"), ") $1")
	return typeName.ReplaceAllStringFunc(text, func(name string) string { return cmp.Or(basicAliases[name], w.aliases[name], name) })
}

func (w goWriter) describe(o types.Object) []string {
	switch o := o.(type) {
	case *types.Const:
		if o.Pkg().Path() == rpcPath && o.Name() == "Level" { // its value rises with new formats
			return []string{"const Level " + w.text(o.Type())}
		}
		return []string{fmt.Sprintf("const %s %s = %s", o.Name(), w.text(o.Type()), o.Val().ExactString())}
	case *types.Func:
		return []string{"func " + o.Name() + strings.TrimPrefix(w.text(o.Type()), "func")}
	case *types.TypeName:
		return append(w.structure(o), w.methods(o)...)
	}
	return []string{"var " + o.Name() + " " + w.text(o.Type())}
}

func (w goWriter) structure(o *types.TypeName) []string {
	head := "type " + o.Name() + " "
	switch u := o.Type().Underlying().(type) {
	case *types.Struct:
		lines := []string{head + "struct"}
		for f := range u.Fields() {
			if f.Exported() {
				lines = append(lines, fmt.Sprintf("field %s.%s %s", o.Name(), f.Name(), w.text(f.Type())))
			}
		}
		return lines
	case *types.Interface:
		var names []string
		for m := range u.Methods() {
			// Others cannot implement an interface with an unexported method. Generated interfaces may grow too.
			if !m.Exported() || strings.HasSuffix(w.positions.Position(o.Pos()).Filename, ".pb.go") {
				return []string{head + "interface"}
			}
			names = append(names, m.Name())
		}
		// Other programs can implement it, and a new method would break them.
		return []string{head + "interface", head + "interface with nothing but " + strings.Join(names, ", ")}
	}
	return []string{head + w.text(o.Type().Underlying())}
}

// methods lists the exported methods of a type T, as "method T.Name", or as "method *T.Name" for a pointer receiver.
func (w goWriter) methods(o *types.TypeName) (lines []string) {
	ofValue := types.NewMethodSet(o.Type())
	for star, set := range map[string]*types.MethodSet{"": ofValue, "*": types.NewMethodSet(types.NewPointer(o.Type()))} {
		for m := range set.Methods() {
			if f := m.Obj(); f.Exported() && (star == "" || ofValue.Lookup(f.Pkg(), f.Name()) == nil) {
				lines = append(lines, "method "+star+o.Name()+"."+f.Name()+strings.TrimPrefix(w.text(m.Type()), "func"))
			}
		}
	}
	return lines
}
