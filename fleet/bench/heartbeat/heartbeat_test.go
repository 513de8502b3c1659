package heartbeat

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestClassesAreShownWithWhatTheySurvive(t *testing.T) {
	now := time.Now()
	share := &rpc.HeartbeatShare{}
	add := func(name string, silence time.Duration, dead bool, n uint32) {
		var counts idle.Counts
		counts.Observe(silence, dead, n*idle.Unit, now)
		share.Classes = append(share.Classes, &rpc.HeartbeatClass{Class: name, Counts: counts.Append(nil)})
	}
	add("tcp/v4/cellular/AS1", 5*time.Minute, false, 3)
	add("ws/v4/wifi/AS2", 20*time.Minute, false, 40)
	add("quic/v6/any/AS3", time.Minute, true, 2)
	list, err := service.OfHeartbeats(share, "", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := show(&cli.Call{Out: &out}, list, 2); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(out.String(), "\n")
	if len(lines) != 5 || !strings.HasPrefix(lines[1], "ws/v4/wifi/AS2") || !strings.HasPrefix(lines[2], "tcp/v4/cellular/AS1") || lines[3] != "1 more; see --limit" {
		t.Errorf("shown as\n%s", out.String())
	}
	if s := list[0].Survives; s < 19*60 || s > 20*60 {
		t.Errorf("%v s, where connections outlived 20 minutes", s)
	}
	if only, err := service.OfHeartbeats(share, "as3", time.Now()); err != nil || len(only) != 1 || only[0].Survives != 0 || only[0].Broken != 2 {
		t.Errorf("by its name: %+v, %v", only, err)
	}
	share.Classes[0].Counts = []byte{0xff}
	if _, err := service.OfHeartbeats(share, "", time.Now()); err == nil {
		t.Error("damaged counts were shown")
	}
}
