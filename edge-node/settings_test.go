package edgenode

import (
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

func configure(c *wire.Configure) *wire.ClientFrame {
	c.Room = "lobby"
	return &wire.ClientFrame{Command: &wire.ClientFrame_Configure{Configure: c}}
}

func TestSettingsReachOtherEdges(t *testing.T) {
	core := moderated(t)
	mia, ann := enter(t, startEdge(t, core), "tcp", "mia"), enter(t, startEdge(t, core), "tcp", "ann")
	ann.join("lobby")
	mia.call(configure(&wire.Configure{Set: &wire.Settings{Writers: protocol.WritersModerators}}))
	ann.sanction(protocol.Mute)
	refused(t, ann.call(publish("lobby", "k1", "hi")), protocol.Muted)
	if f := ann.call(configure(&wire.Configure{})); f.GetConfigured().GetSettings().GetWriters() != protocol.WritersModerators {
		t.Errorf("read the settings: %v", f)
	}
	mia.call(configure(&wire.Configure{Clear: []string{"writers"}}))
	ann.sanction(protocol.Unmute)
	if f := ann.call(publish("lobby", "k1", "hi")); f.GetPublished() == nil {
		t.Errorf("publish after the settings were cleared: %v", f)
	}
}

func TestReportReachesModeratorsOnOtherEdges(t *testing.T) {
	core := moderated(t)
	mia, ann := enter(t, startEdge(t, core), "tcp", "mia"), enter(t, startEdge(t, core), "tcp", "ann")
	mia.join("lobby")
	ann.call(moderate(protocol.Report, seq(core.Append("lobby", "rude"))))
	mia.wait("the queue's new state", func(f *wire.ServerFrame) bool { return f.GetRoom().GetReview().GetWaiting() == 1 })
	f := mia.call(&wire.ClientFrame{Command: &wire.ClientFrame_Review{Review: &wire.Review{Room: "lobby"}}})
	if items := f.GetReview().GetItems(); len(items) != 1 || items[0].GetMessage().GetText() != "rude" {
		t.Errorf("read the queue: %v", f)
	}
}
