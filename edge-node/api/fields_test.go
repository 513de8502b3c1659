package api

import (
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/httpapi/roomjson"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestResponsesHaveAllFieldsOfTheFrames(t *testing.T) {
	for _, c := range []struct {
		errorResponse any
		frame         proto.Message
	}{
		{roomjson.Message{}, &wire.Message{}},
		{roomjson.Profile{}, &wire.Profile{}},
		{roomjson.Settings{}, &wire.Settings{}},
		{roomjson.SpamRule{}, &wire.SpamRule{}},
		{roomjson.ReviewItem{}, &wire.ReviewItem{}},
		{roomjson.ReviewPage{}, &wire.ReviewPage{}},
		{configured{}, &wire.Configured{}},
		{sanctionsOut{}, &wire.SanctionsPage{}},
		{userSanction{}, &wire.UserSanction{}},
		{published{}, &wire.Published{}},
		{result{}, &wire.Published{}},
		{historyOut{}, &wire.Messages{}},
		{membersOut{}, &wire.MembersPage{}},
		{member{}, &wire.Member{}},
		{moderated{}, &wire.Moderated{}},
		{Refusal{}, &wire.Error{}},
		{sanction{}, &wire.Sanction{}},
	} {
		has := map[string]bool{"other_user": true} // only a refresh has it, and the HTTP API has no connection to refresh
		for _, f := range reflect.VisibleFields(reflect.TypeOf(c.errorResponse)) {
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			has[name] = true
		}
		fields := c.frame.ProtoReflect().Descriptor().Fields()
		for i := range fields.Len() {
			if name := string(fields.Get(i).Name()); !has[name] {
				t.Errorf("%T lacks %s, which %T has", c.errorResponse, name, c.frame)
			}
		}
	}
}
