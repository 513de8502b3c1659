package simulate_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/bench/heartbeat/simulate"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestCommand(t *testing.T) {
	need.Tier(t, need.Slow)
	file := filepath.Join(t.TempDir(), "chart.svg")
	args := []string{"--clients=5", "--floor=60s", "--span=6h", "--plot", file}
	var text, document bytes.Buffer
	if err := simulate.Command().Run(t.Context(), args, &text, io.Discard); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"Mars", "fixed, 270 s", "Barrage, 60 to 1500 s, side flow", "QUIC", "floor of 60 s", "at most"} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("no %q in\n%s", want, &text)
		}
	}
	if chart, err := os.ReadFile(file); err != nil || !bytes.Contains(chart, []byte("Barrage, side flow")) {
		t.Errorf("the chart lacks a rule: %v", err)
	}
	if err := simulate.Command().Run(t.Context(), append(args, "--json"), &document, io.Discard); err != nil {
		t.Fatal(err)
	}
	var r simulate.Report
	if err := json.Unmarshal(document.Bytes(), &r); err != nil || len(r.Floors) != 1 || len(r.Floors[0].Bars) == 0 {
		t.Errorf("%v in %s", err, &document)
	}
}

func TestCommandRefusesWhatCannotBeRun(t *testing.T) {
	for _, arg := range []string{"--clients=0", "--span=1s", "--loss=99", "--loss=NaN", "--tcp=5m", "--quic=x", "--floor=", "--floor=1h", "--floor=x", "--plot=x.gif", "--what", "what"} {
		err := simulate.Command().Run(t.Context(), []string{arg}, io.Discard, io.Discard)
		var usage *ops.UsageError
		if !errors.As(err, &usage) {
			t.Errorf("%s: %v", arg, err)
		}
	}
}
