package dev

import (
	"io"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestDemoContinuesEarlierData(t *testing.T) {
	need.Tier(t, need.Slow)
	plain, demo := t.TempDir(), t.TempDir()
	launch(t, "--data", plain).stop()
	if dev := launch(t, "--demo", "--data", plain); len(dev.hosts()) != 1 || !strings.Contains(dev.output(), "without the demo") {
		t.Errorf("with earlier data:\n%s", dev.output())
	}
	launch(t, "--demo", "--data", demo, "--delay", "0s").stop()
	cfg := Default()
	cfg.Demo, cfg.Data = true, demo
	if again := resolveDemo(cfg, io.Discard); !again.Demo || len(again.Regions) != 3 {
		t.Errorf("with a demo's data: %+v", again)
	}
	var remarks strings.Builder
	cfg.Demo = false
	resolveDemo(cfg, &remarks)
	if !strings.Contains(remarks.String(), "--demo") {
		t.Errorf("a demo's messages are left out with the note %q", &remarks)
	}
}

func TestDemoNeedsThreeRegions(t *testing.T) {
	cfg := Default()
	cfg.Demo, cfg.Regions = true, []string{"eu", "us"}
	if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), "at least 3 regions") {
		t.Errorf("got %v", err)
	}
}
