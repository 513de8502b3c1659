package released

import (
	"go/types"
	"reflect"
	"slices"
	"strings"
)

// A format is JSON or YAML, by the struct tag that names its members.
type format string

const (
	inJSON format = "json"
	inYAML format = "yaml"
)

// shapes takes promised lines of the form "title: member". For each title, it finds the candidate type
// that has most of those members, and lists all members of that type.
func (f format) shapes(promised []string, candidates []types.Type) []string {
	var all [][]string
	for _, t := range candidates {
		all = append(all, f.members("", t, nil))
	}
	return bestFit(promised, func([]string) [][]string { return all })
}

// members returns a line for each member of t, with its path and kind, such as
// "policy.verbs[] text". at is the path of t itself, and enclosing has the types around it.
func (f format) members(at string, t types.Type, enclosing []types.Type) (lines []string) {
	if pointer, ok := t.(*types.Pointer); ok {
		return f.members(at, pointer.Elem(), enclosing)
	}
	if slices.Contains(enclosing, t) {
		return nil // a type that refers to itself is listed once
	}
	enclosing = append(slices.Clip(enclosing), t)

	// Some types have an encoding of their own.
	switch {
	case f == inJSON && t.String() != "time.Time" && hasMethod(t, "MarshalJSON"):
		return []string{at + " anything"}
	case f == inJSON && hasMethod(t, "MarshalText"), f == inYAML && hasMethod(t, "UnmarshalText"), t.String() == "[]byte":
		return []string{at + " text"}
	case f == inYAML && t.String() == "time.Duration":
		return []string{at + " duration"}
	}

	switch u := t.Underlying().(type) {
	case *types.Struct:
		return f.fields(at, u, enclosing)
	case *types.Map:
		return f.members(join(at, "*"), u.Elem(), enclosing)
	case *types.Slice:
		return f.members(at+"[]", u.Elem(), enclosing)
	case *types.Array:
		return f.members(at+"[]", u.Elem(), enclosing)
	case *types.Basic:
		if u.Info()&types.IsNumeric != 0 {
			return []string{at + " number"}
		}
		if u.Info()&types.IsBoolean != 0 {
			return []string{at + " yes or no"}
		}
		return []string{at + " text"}
	}
	return []string{at + " anything"}
}

func (f format) fields(at string, s *types.Struct, enclosing []types.Type) (lines []string) {
	for i := range s.NumFields() {
		field := s.Field(i)
		tag := reflect.StructTag(s.Tag(i))
		name, options, _ := strings.Cut(tag.Get(string(f)), ",")
		switch {
		case name == "-", !field.Exported() && !field.Embedded():
			// The field is not encoded.
		case options == "inline", field.Embedded() && name == "" && f == inJSON:
			lines = append(lines, f.members(at, field.Type(), enclosing)...)
		case name != "":
			lines = append(lines, f.members(join(at, name), field.Type(), enclosing)...)
		}
	}
	return lines
}

func hasMethod(t types.Type, name string) bool {
	o, _, _ := types.LookupFieldOrMethod(t, true, nil, name)
	_, ok := o.(*types.Func)
	return ok
}

func join(at, name string) string { return strings.TrimPrefix(at+"."+name, ".") }
