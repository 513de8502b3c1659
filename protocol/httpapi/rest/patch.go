package rest

import "reflect"

// A Patch is a member of a request for which it matters whether it is there. Its tag needs omitempty.
// null gives the zero Value.
type Patch[T any] struct {
	Given bool
	Value T
}

// UnmarshalJSON implements json.Unmarshaler. It refuses unknown members.
func (p *Patch[T]) UnmarshalJSON(text []byte) error {
	*p = Patch[T]{Given: true}
	return unmarshal(text, &p.Value)
}

func (Patch[T]) valueType() reflect.Type { return reflect.TypeFor[T]() }

// patched returns T for the type Patch[T]. Other types are returned as they are.
func patched(t reflect.Type) (_ reflect.Type, ok bool) {
	if p, ok := reflect.New(t).Interface().(interface{ valueType() reflect.Type }); ok {
		return p.valueType(), true
	}
	return t, false
}
