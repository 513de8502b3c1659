package released

import (
	"go/types"
	"reflect"
	"slices"
	"strings"
)

// A format is JSON or YAML, by the struct tags that name its members.
type format struct {
	tag      string
	asText   string // the method of types that are written as a text
	itself   string // the method of types that have their own encoding; "" if there is none
	untagged bool   // fields without a tag are members too
}

var (
	inJSON = format{"json", "MarshalText", "MarshalJSON", true}
	inYAML = format{"yaml", "UnmarshalText", "", false}
)

// add appends a line for each member of type t, with its path and kind, such as
// "policy.verbs[] text". at is the path of t itself. within are the types that enclose t.
func (f format) add(lines *[]string, at string, t types.Type, within []types.Type) {
	t = types.Unalias(t)
	if p, ok := t.Underlying().(*types.Pointer); ok {
		f.add(lines, at, p.Elem(), within)
		return
	}
	leaf := func(kind string) { *lines = append(*lines, strings.TrimSpace(at+" "+kind)) }
	if named, ok := t.(*types.Named); ok {
		switch name := named.Obj().Name(); {
		case method(t, f.asText):
			leaf("text")
			return
		case f.itself != "" && method(t, f.itself):
			leaf("anything")
			return
		case name == "Duration" && f.tag == "yaml", name == "Bytes" && f.tag == "yaml":
			leaf(strings.ToLower(name)) // written with a unit
			return
		case slices.Contains(within, t):
			return // what refers to itself is listed once
		}
		within = append(slices.Clip(within), t)
	}
	switch u := t.Underlying().(type) {
	case *types.Struct:
		f.fields(lines, at, u, within)
	case *types.Slice:
		if b, ok := u.Elem().Underlying().(*types.Basic); ok && b.Kind() == types.Byte {
			leaf("text")
			return
		}
		f.add(lines, at+"[]", u.Elem(), within)
	case *types.Array:
		f.add(lines, at+"[]", u.Elem(), within)
	case *types.Map:
		f.add(lines, join(at, "*"), u.Elem(), within)
	case *types.Basic:
		switch {
		case u.Info()&types.IsNumeric != 0:
			leaf("number")
		case u.Info()&types.IsBoolean != 0:
			leaf("yes or no")
		default:
			leaf("text")
		}
	default:
		leaf("anything")
	}
}

func (f format) fields(lines *[]string, at string, s *types.Struct, within []types.Type) {
	for i := range s.NumFields() {
		field, tag := s.Field(i), reflect.StructTag(s.Tag(i))
		name, options, _ := strings.Cut(tag.Get(f.tag), ",")
		switch {
		case name == "-", !field.Exported() && !field.Embedded():
		case options == "inline", field.Embedded() && name == "" && f.untagged:
			f.add(lines, at, field.Type(), within)
		case name != "":
			f.add(lines, join(at, name), field.Type(), within)
		case f.untagged && tag.Get("yaml") == "": // a field with only a yaml tag is not public in JSON
			f.add(lines, join(at, field.Name()), field.Type(), within)
		}
	}
}

func method(t types.Type, name string) bool {
	o, _, _ := types.LookupFieldOrMethod(t, true, nil, name)
	_, ok := o.(*types.Func)
	return ok
}

func join(at, name string) string {
	if at == "" {
		return name
	}
	return at + "." + name
}
