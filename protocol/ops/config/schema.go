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

// SchemaOf describes the files that fill cfg, a pointer to a struct that holds the defaults.
func SchemaOf(cfg any) *Schema { return schemaOf(reflect.ValueOf(cfg).Elem()) }

func schemaOf(v reflect.Value) *Schema {
	element := func() *Schema { return schemaOf(reflect.New(v.Type().Elem()).Elem()) }
	_, isText := v.Addr().Interface().(encoding.TextUnmarshaler)
	var s Schema
	switch {
	case isText || v.Type() == durationType || v.Kind() == reflect.String:
		s.Type, s.Default = []string{"string", "number", "boolean"}, textOf(v) // any scalar is read as text
	case v.Kind() == reflect.Struct:
		s = Schema{Type: []string{"object", "null"}, Properties: map[string]*Schema{}, Additional: false}
		for _, f := range structFields(v) {
			p := schemaOf(f.value)
			p.Description = f.tag.Get("help")
			s.Properties[f.name], s.Keys = p, append(s.Keys, f.name)
		}
	case v.Kind() == reflect.Slice:
		s.Type, s.Items = []string{"array"}, element()
	case v.Kind() == reflect.Map:
		s.Type, s.Additional = []string{"object"}, element()
	case v.Kind() == reflect.Bool:
		s.Type, s.Default = []string{"boolean"}, v.Interface()
	case v.CanFloat():
		s.Type, s.Default = []string{"number"}, v.Interface()
	case v.CanInt() || v.CanUint():
		s.Type, s.Default = []string{"integer"}, v.Interface()
	}
	if v.IsZero() {
		s.Default = nil
	}
	return &s
}
