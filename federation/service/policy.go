package service

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/barrage-im/barrage/protocol/httpapi/roomjson"
	"github.com/barrage-im/barrage/protocol/ops/config"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

//go:generate go run ./gen

// Size is a number of bytes. In a file it may have a unit, such as 8MiB.
type Size uint64

// UnmarshalText reads a size from a file.
func (s *Size) UnmarshalText(text []byte) error {
	var b config.Bytes
	if err := b.UnmarshalText(text); err != nil {
		return err
	}
	if b < 0 {
		return errors.New("must not be negative")
	}
	*s = Size(b)
	return nil
}

// UnmarshalJSON reads a number.
func (s *Size) UnmarshalJSON(b []byte) error { return json.Unmarshal(b, (*uint64)(s)) }

// SpamRule is a rule of a policy against spam. Zero means the rule's default.
type SpamRule = roomjson.SpamRule

// OfPolicy converts a policy from protobuf to the form that files and JSON use. Fields are matched by name:
// the JSON name of each field of Policy is also the name of its protobuf field.
func OfPolicy(p *rpc.Policy) *Policy {
	v := &Policy{}
	m := p.ProtoReflect()
	v.Each(func(name string, to reflect.Value) {
		switch from := m.Get(field(m, name)); to.Kind() {
		case reflect.String:
			to.SetString(from.String())
		case reflect.Bool:
			to.SetBool(from.Bool())
		case reflect.Slice:
			if rules, ok := to.Addr().Interface().(*[]SpamRule); ok {
				for i := range from.List().Len() {
					r, _ := from.List().Get(i).Message().Interface().(*wire.SpamRule)
					*rules = append(*rules, SpamRule{
						Rule: r.GetRule(), Action: r.GetAction(), Limit: r.Limit, WindowMS: r.GetWindowMs(), Allow: r.GetAllow(), MuteMS: r.GetMuteMs(),
					})
				}
				return
			}

			texts := make([]string, from.List().Len())
			for i := range texts {
				texts[i] = from.List().Get(i).String()
			}
			to.Set(reflect.ValueOf(texts))
		default:
			to.SetUint(from.Uint())
		}
	})
	return v
}

// Wire returns the policy as processes send it.
func (p *Policy) Wire() *rpc.Policy {
	out := &rpc.Policy{}
	m := out.ProtoReflect()
	p.Each(func(name string, from reflect.Value) {
		f := field(m, name)
		switch rules, spam := from.Interface().([]SpamRule); {
		case spam:
			for _, r := range rules {
				rule := &wire.SpamRule{Rule: r.Rule, Action: r.Action, Limit: r.Limit, WindowMs: r.WindowMS, Allow: r.Allow, MuteMs: r.MuteMS}
				m.Mutable(f).List().Append(protoreflect.ValueOfMessage(rule.ProtoReflect()))
			}
		case from.Kind() == reflect.Slice:
			for i := range from.Len() {
				m.Mutable(f).List().Append(protoreflect.ValueOfString(from.Index(i).String()))
			}
		case from.Kind() == reflect.String:
			m.Set(f, protoreflect.ValueOfString(from.String()))
		case from.Kind() == reflect.Bool:
			m.Set(f, protoreflect.ValueOfBool(from.Bool()))
		case f.Kind() == protoreflect.Uint32Kind:
			m.Set(f, protoreflect.ValueOfUint32(uint32(from.Uint())))
		default:
			m.Set(f, protoreflect.ValueOfUint64(from.Uint()))
		}
	})
	return out
}

// Each calls f for every field, in order, with its name in files and in JSON.
func (p *Policy) Each(f func(name string, value reflect.Value)) {
	v := reflect.ValueOf(p).Elem()
	for i := range v.NumField() {
		name, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("json"), ",")
		f(name, v.Field(i))
	}
}

func field(m protoreflect.Message, name string) protoreflect.FieldDescriptor {
	return m.Descriptor().Fields().ByName(protoreflect.Name(name))
}
