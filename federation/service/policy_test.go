package service_test

import (
	"reflect"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Every field of a policy survives the conversion to service.Policy and back.
func TestPolicyShowsAllFields(t *testing.T) {
	p := &rpc.Policy{}
	m := p.ProtoReflect()
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		switch f := fields.Get(i); {
		case f.Message() != nil:
			rule := &wire.SpamRule{Rule: "links", Action: "hold", Limit: new(uint32(1)), WindowMs: 2, Allow: []string{"example.com"}, MuteMs: 3}
			m.Mutable(f).List().Append(protoreflect.ValueOfMessage(rule.ProtoReflect()))
		case f.IsList():
			m.Mutable(f).List().Append(protoreflect.ValueOfString("some"))
		case f.Kind() == protoreflect.StringKind:
			m.Set(f, protoreflect.ValueOfString("some"))
		case f.Kind() == protoreflect.BoolKind:
			m.Set(f, protoreflect.ValueOfBool(true))
		case f.Kind() == protoreflect.Uint32Kind:
			m.Set(f, protoreflect.ValueOfUint32(uint32(i)+1))
		case f.Kind() == protoreflect.Uint64Kind:
			m.Set(f, protoreflect.ValueOfUint64(uint64(i)+1))
		default:
			t.Fatalf("service.OfPolicy cannot show %s, which is %s", f.Name(), f.Kind())
		}
	}
	shown := service.OfPolicy(p)
	shown.Each(func(name string, value reflect.Value) {
		if value.IsZero() {
			t.Errorf("%s is not shown", name)
		}
	})
	if back := shown.Wire(); !proto.Equal(p, back) {
		t.Errorf("service.Policy lacks a field; run make gen: %v became %v", p, back)
	}
	if none := service.OfPolicy(&rpc.Policy{}); none.Verbs == nil || !proto.Equal(none.Wire(), &rpc.Policy{}) {
		t.Errorf("an empty policy is shown as %+v", none)
	}
}
