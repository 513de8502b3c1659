package config

import (
	"cmp"
	"encoding"
	"fmt"
	"reflect"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"
)

// field is one key of a configuration.
type field struct {
	key    string // section.key
	tag    reflect.StructTag
	value  reflect.Value // settable
	secret bool          // the flag and the variable …_FILE name a file with the value
	signed bool          // tag negative:"ok"

	sectionTags []reflect.StructTag // of the sections around it, the innermost first
}

// inheritedTag returns the value of a struct tag of the field, or else of the innermost section that has it.
func (f field) inheritedTag(name string) string {
	value := f.tag.Get(name)
	for _, tag := range f.sectionTags {
		value = cmp.Or(value, tag.Get(name))
	}
	return value
}

var (
	secretType   = reflect.TypeFor[Secret]()
	durationType = reflect.TypeFor[time.Duration]()
	bytesType    = reflect.TypeFor[Bytes]()
)

// fieldsOf lists the keys of cfg in the order of the struct.
func fieldsOf(cfg any) []field {
	v := reflect.ValueOf(cfg)
	if v.Kind() != reflect.Pointer || v.Elem().Kind() != reflect.Struct {
		panic(fmt.Sprintf("config: configuration is a %T, want a pointer to a struct", cfg))
	}

	fields := appendFields(nil, v.Elem(), "")
	keys := map[string]bool{}
	for _, f := range fields {
		keys[f.key] = true
	}

	flags := map[string]string{}
	for i := range fields {
		f := &fields[i]
		if keys[f.key+"_file"] { // the command reads the file itself
			f.secret = false
		}
		if other, exists := flags[f.flag()]; exists {
			panic(fmt.Sprintf("config: %s and %s are both --%s", other, f.key, f.flag()))
		}
		flags[f.flag()] = f.key
	}
	return fields
}

func appendFields(fields []field, v reflect.Value, prefix string) []field {
	for _, s := range structFields(v) {
		key := join(prefix, s.name)
		if isSection(s.value) {
			for _, f := range appendFields(nil, s.value, key) {
				f.sectionTags = append(f.sectionTags, s.tag)
				fields = append(fields, f)
			}
			continue
		}
		fields = append(fields, field{
			key: key, tag: s.tag, value: s.value,
			secret: s.value.Type() == secretType, signed: s.tag.Get("negative") == "ok",
		})
	}
	return fields
}

type structField struct {
	name  string // empty for an inlined struct
	tag   reflect.StructTag
	value reflect.Value
}

// structFields lists the fields with a yaml tag, including those of inlined structs.
func structFields(v reflect.Value) (fields []structField) {
	for i := range v.NumField() {
		t := v.Type().Field(i)
		name, options, _ := strings.Cut(t.Tag.Get("yaml"), ",")
		switch {
		case !t.IsExported() && !t.Anonymous || name == "-":
		case options == "inline":
			fields = append(fields, structFields(v.Field(i))...)
		case name != "":
			fields = append(fields, structField{name, t.Tag, v.Field(i)})
		}
	}
	return fields
}

func isSection(v reflect.Value) bool {
	if v.Kind() != reflect.Struct || !v.CanAddr() {
		return false
	}
	_, text := v.Addr().Interface().(encoding.TextUnmarshaler)
	return !text
}

func join(prefix, name string) string {
	if prefix == "" || name == "" {
		return prefix + name
	}
	return prefix + "." + name
}

// Variable returns the name of the environment variable that sets a key.
func Variable(key string) string {
	return envPrefix + strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(key))
}

func (f field) env() string { return Variable(f.key) }

func (f field) flag() string {
	name := strings.NewReplacer(".", "-", "_", "-").Replace(f.key)
	if f.secret {
		name += "-file"
	}
	return name
}

func (f field) list() bool {
	return f.value.Kind() == reflect.Slice && f.value.Type().Elem().Kind() == reflect.String
}

// isPairs reports whether the field is a map that flags and variables write as k=v,k=v.
func (f field) isPairs() bool {
	return f.value.Kind() == reflect.Map && f.value.Type().Elem().Kind() != reflect.Struct
}

func (f field) isBool() bool { return f.value.Kind() == reflect.Bool }

// setText sets the field from a flag or a variable.
func (f field) setText(text string) error {
	switch {
	case f.list():
		return f.setList(text)
	case f.isPairs():
		return f.setMap(text)
	case f.value.Kind() == reflect.Slice || f.value.Kind() == reflect.Map:
		return f.setYAML(text)
	}
	return setScalar(f.value, text, f.signed)
}

// setList reads a list such as "a,b".
func (f field) setList(text string) error {
	list := reflect.MakeSlice(f.value.Type(), 0, 4)
	for part := range strings.SplitSeq(text, ",") {
		part = strings.TrimSpace(part)
		if part != "" {
			e := reflect.New(f.value.Type().Elem()).Elem()
			if err := setScalar(e, part, f.signed); err != nil {
				return err
			}
			list = reflect.Append(list, e)
		}
	}

	f.value.Set(list)
	return nil
}

// setMap reads a map such as "eu=3,us=2".
func (f field) setMap(text string) error {
	m := reflect.MakeMap(f.value.Type())
	for part := range strings.SplitSeq(text, ",") {
		part = strings.TrimSpace(part)
		if part == "" {
			continue
		}
		k, value, ok := strings.Cut(part, "=")
		if !ok {
			return fmt.Errorf("%q: write key=value,key=value", part)
		}

		e := reflect.New(f.value.Type().Elem()).Elem()
		if err := setScalar(e, value, f.signed); err != nil {
			return fmt.Errorf("%s: %w", k, err)
		}
		m.SetMapIndex(reflect.ValueOf(k).Convert(f.value.Type().Key()), e)
	}

	f.value.Set(m)
	return nil
}

// setYAML reads a value such as "[{key: value}]".
func (f field) setYAML(text string) error {
	var doc yaml.Node
	if err := yaml.Load([]byte(text), &doc); err != nil || len(doc.Content) != 1 {
		return fmt.Errorf("write YAML, such as [{key: value}]")
	}

	d := decoder{file: ""}
	d.value(doc.Content[0], f.value, "", f.signed)
	if len(d.problems) > 0 {
		return d.problems[0]
	}
	return nil
}
