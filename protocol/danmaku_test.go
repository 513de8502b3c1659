package protocol_test

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestCommentIsSameInEveryEncoding(t *testing.T) {
	for want, d := range map[string]*wire.Danmaku{
		`{}`:          {Mode: protocol.ModeScroll, Color: "#FFFFFF", Size: protocol.DefaultSize}, // position 0 is a position
		`{"at_ms":1}`: {AtMs: 1},
		`{"at_ms":172800000,"mode":"bottom","color":"#00ff0a","size":64,"written_ms":32503680000000,"id":"` + strings.Repeat("9", protocol.MaxCommentID) + `"}`: {
			AtMs: 172_800_000, Mode: protocol.ModeBottom, Color: "#00FF0a", Size: 64, WrittenMs: 32_503_680_000_000, Id: strings.Repeat("9", protocol.MaxCommentID),
		},
	} {
		if err := protocol.CheckDanmaku(d); err != nil || len(protocol.AppendDanmaku(nil, d)) > protocol.MaxDanmaku {
			t.Errorf("%v: %v, %d bytes", d, err, len(protocol.AppendDanmaku(nil, d)))
		}
		body := protocol.AppendDanmaku(protocol.AppendBody(nil, "ann", "Ann", "", "hi", nil), d)
		record := protocol.AppendRecord(nil, 1, 2, append(protocol.AppendFacts(nil, true, nil), body...))
		if got, err := protocol.AppendRecordsJSON(nil, record); err != nil || !strings.HasSuffix(string(got), `"back_end":true,"danmaku":`+want+`}`) {
			t.Errorf("%s, %v; want %s", got, err, want)
		}
		stored := protocol.DanmakuOf(body)
		var batch wire.Batch
		if err := proto.Unmarshal(record, &batch); err != nil || !proto.Equal(batch.Messages[0].Danmaku, stored) {
			t.Errorf("%v, %v; want %v", &batch, err, stored)
		}
		if place, ok := protocol.PlaceOf(body); !ok || place.AtMS != d.AtMs || string(place.ID) != d.Id {
			t.Errorf("%v is at %v", d, place)
		}

		_, frame, _, _ := protocol.NextRecord(append([]byte{record[0]}, protocol.AppendPublishProto(nil, 1, &wire.Publish{Room: "r", Danmaku: d})...))
		got, err := protocol.DecodeClient(protocol.Proto, frame)
		if new(protocol.Publish).Decode(frame) || err != nil || !proto.Equal(got.GetPublish().GetDanmaku(), stored) {
			t.Errorf("the publish is %v, %v; want %v", got, err, stored)
		}
	}
}

func TestBadDanmakuNamesItsField(t *testing.T) {
	for field, list := range map[string][]*wire.Danmaku{
		"at_ms":      {{AtMs: 172_800_001}},
		"mode":       {{Mode: "Top"}, {Mode: "1"}},
		"color":      {{Color: "red"}, {Color: "#fff"}, {Color: `#0"><b0`}},
		"size":       {{Size: 11}, {Size: 65}},
		"written_ms": {{WrittenMs: -1}, {WrittenMs: 1_700_000_000_000_000}},
		"id":         {{Id: "a,b"}, {Id: strings.Repeat("1", protocol.MaxCommentID+1)}},
	} {
		for _, d := range list {
			if err := protocol.CheckDanmaku(d); err == nil || !strings.HasPrefix(err.Error(), "bad_argument: "+field) {
				t.Errorf("%v: %v", d, err)
			}
		}
	}
}
