package config

import (
	"encoding"
	"reflect"
)

// A Schema is a JSON Schema of a YAML file.
type Schema struct {
	Dialect     string             `json:"$schema,omitempty"`
	Description string             `json:"description,omitempty"`
	Type        []string           `json:"type,omitempty"`
	Default     any                `json:"default,omitempty"`
	Properties  map[string]*Schema `json:"properties,omitempty"`
	Additional  any                `json:"additionalProperties,omitempty"` // false, or a *Schema
	Items       *Schema            `json:"items,omitempty"`

	Keys []string `json:"-"` // of Properties, in the order of the struct
}

// SchemaOf describes the files that fill cfg, a pointer to a struct that contains the defaults.
func SchemaOf(cfg any) *Schema { return schemaOf(reflect.ValueOf(cfg).Elem()) }

func schemaOf(v reflect.Value) *Schema {
	element := func() *Schema { return schemaOf(reflect.New(v.Type().Elem()).Elem()) }
	_, isText := v.Addr().Interface().(encoding.TextUnmarshaler)

	var s Schema
	switch {
	case isText || v.Type() == durationType || v.Kind() == reflect.String:
		s.Type = []string{"string", "number", "boolean"}
		s.Default = textOf(v) // any scalar is read as text
	case v.Kind() == reflect.Struct:
		s = Schema{Type: []string{"object", "null"}, Properties: map[string]*Schema{}, Additional: false}
		for _, f := range structFields(v) {
			p := schemaOf(f.value)
			p.Description = f.tag.Get("help")
			s.Properties[f.name] = p
			s.Keys = append(s.Keys, f.name)
		}
	case v.Kind() == reflect.Slice:
		s.Type = []string{"array"}
		s.Items = element()
	case v.Kind() == reflect.Map:
		s.Type = []string{"object"}
		s.Additional = element()
	case v.Kind() == reflect.Bool:
		s.Type = []string{"boolean"}
		s.Default = v.Interface()
	case v.CanFloat():
		s.Type = []string{"number"}
		s.Default = v.Interface()
	case v.CanInt() || v.CanUint():
		s.Type = []string{"integer"}
		s.Default = v.Interface()
	}

	if v.IsZero() {
		s.Default = nil
	}
	return &s
}
