//go:build plantedbugs

package session

import (
	"bytes"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestPlantedBugsChangeWhatClientsGet(t *testing.T) {
	messages := []*wire.Message{{Seq: 1, Text: strings.Repeat("x", 200)}, {Seq: 2}}
	for name, test := range map[string]struct {
		bug   func() func(*wire.ServerFrame)
		frame *wire.ServerFrame
		want  int // of 16 frames
	}{
		"reorder": {reorder, &wire.ServerFrame{Body: &wire.ServerFrame_Batch{Batch: &wire.Batch{Messages: messages}}}, 2},
		"lose":    {loseOnResume, &wire.ServerFrame{Body: &wire.ServerFrame_Joined{Joined: &wire.Joined{Recovered: true, Messages: messages}}}, 8},
	} {
		for format := range transport.NumFormats {
			c, changed := &conn{}, 0
			faulty := faultyConn{c, format, test.bug()}
			sent := format.AppendImage(nil, protocol.AppendServer(nil, format.Encoding(), test.frame))
			for range 16 {
				c.frames = nil
				if err := faulty.Send(sent); err != nil {
					t.Fatal(err)
				}
				if !bytes.Equal(c.frames, sent) {
					changed++
				}
			}
			if changed != test.want {
				t.Errorf("%s, format %d: %d of 16 frames were changed, want %d", name, format, changed, test.want)
			}
		}
	}
}

func TestPlantedReorderSparesResumedConnection(t *testing.T) {
	change := reorder()
	change(&wire.ServerFrame{Body: &wire.ServerFrame_Joined{Joined: &wire.Joined{Recovered: true}}})
	for i := range 16 {
		messages := []*wire.Message{{Seq: 1}, {Seq: 2}}
		change(&wire.ServerFrame{Body: &wire.ServerFrame_Batch{Batch: &wire.Batch{Messages: messages}}})
		if messages[0].GetSeq() != 1 {
			t.Fatalf("batch %d of the backlog was reordered", i)
		}
	}
}
