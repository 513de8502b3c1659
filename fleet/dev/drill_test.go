package dev

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/drill"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A drill isolates the region of all leaders. Its clients and the leaders move to
// other regions, and no message is lost.
func TestDrillTakesRegionAway(t *testing.T) {
	need.Tier(t, need.Slow)
	dev := launch(t, "--regions", "eu,us,ap", "--delay", "10ms")
	operator := dev.shell(t)
	run := func(args ...string) (string, error) {
		var out bytes.Buffer
		err := drill.Command().Run(t.Context(), append(args, operator.flags...), &out, io.Discard)
		return out.String(), err
	}
	if _, err := run("region", "mars"); err == nil || !strings.Contains(err.Error(), "use one of: ap, eu, us") {
		t.Errorf("a region that is not there: %v", err)
	}
	if _, err := run("region", "eu", "--for", "1h"); err == nil || !strings.Contains(err.Error(), "use 1s to 2m") {
		t.Errorf("for an hour: %v", err)
	}
	await.True(t, "the leaders are at home", func() bool { return operator.leadsRooms("eu") })
	for _, region := range []string{"eu", "us", "ap"} {
		await.True(t, "core knows the edge of "+region, func() bool { return len(operator.show(region).Edges) > 0 })
	}

	// The outage must be noticeable: an objective of one millisecond is missed.
	out, err := run("region", "eu", "--for", "6s", "--recovery", "1ms", "--json")
	if !errors.Is(err, drill.ErrMissed) || !strings.Contains(err.Error(), "a client waited") || !strings.Contains(err.Error(), "a viewer received no message") {
		t.Fatalf("%v\n%s", err, out)
	}
	var r struct {
		Passed   bool    `json:"held"`
		Recovery float64 `json:"recovery_ms"`
		Regions  []string
		Account  struct {
			Sent, Acknowledged, Delivered int
			Reconnects, Moves             int
			Errors, Broken                []string
			Regions                       []struct {
				Silence float64 `json:"silence_ms"`
				Viewer  float64 `json:"viewer_silence_ms"`
			}
		}
	}
	if err := json.Unmarshal([]byte(out), &r); err != nil {
		t.Fatal(err)
	}
	if a := r.Account; r.Passed || a.Sent < 100 || a.Acknowledged != a.Sent || a.Delivered != 12*a.Sent || len(a.Errors)+len(a.Broken) > 0 {
		t.Errorf("the account: %s", out)
	}
	if r.Recovery < 1000 || strings.Join(r.Regions, " ") != "ap eu us" || r.Account.Regions[1].Silence < 1000 {
		t.Errorf("eu was away for 6 s, and the longest wait was %.0f ms: %s", r.Recovery, out)
	}
	if silence := r.Account.Regions[1].Viewer; silence < 1000 || silence > r.Recovery {
		t.Errorf("the viewers of eu were silent for %.0f ms: %s", silence, out)
	}
	if r.Account.Moves+r.Account.Reconnects == 0 {
		t.Error("the clients of eu stayed where they were: its edge did not go off the network")
	}
	t.Logf("without eu, where all leaders were, the longest wait was %.1f s; %d messages, none lost or doubled", r.Recovery/1000, r.Account.Sent)
}

// The clients of us send their messages to the leaders in eu. With a slow link they wait
// longer; with a partitioned one their edge goes to the core node of ap.
func TestDrillsDisturbTheLinkBetweenTwoRegions(t *testing.T) {
	need.Tier(t, need.Slow)
	dev := launch(t, "--regions", "eu,us,ap", "--delay", "10ms")
	operator := dev.shell(t)
	for _, region := range []string{"eu", "us", "ap"} {
		await.True(t, "core knows the edge of "+region, func() bool { return len(operator.show(region).Edges) > 0 })
	}
	for _, k := range []struct {
		args    []string
		minWait float64 // in milliseconds
	}{
		{[]string{"slow", "eu", "us", "--delay", "400ms", "--for", "2s"}, 400},
		{[]string{"partition", "us", "eu", "--for", "5s"}, 1000},
	} {
		await.True(t, "the leaders are at home", func() bool { return operator.leadsRooms("eu") })
		var out bytes.Buffer
		err := drill.Command().Run(t.Context(), slices.Concat(k.args, operator.flags, []string{"--recovery", "1m", "--json"}), &out, io.Discard)
		var r struct {
			Recovery float64 `json:"recovery_ms"`
		}
		if err := errors.Join(err, json.Unmarshal(out.Bytes(), &r)); err != nil || r.Recovery < k.minWait {
			t.Errorf("%v: %v; the longest wait should be %.0f ms or more\n%s", k.args, err, k.minWait, &out)
		}
		t.Logf("%v: the longest wait was %.0f ms", k.args, r.Recovery)
	}
}

// onText is the output of a command. It calls do when a line contains text.
type onText struct {
	text string
	do   func()
}

func (o onText) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(o.text)) {
		o.do()
	}
	return len(line), nil
}

func TestInterruptedDrill(t *testing.T) {
	need.Tier(t, need.Slow)
	dev := launch(t, "--regions", "eu,us,ap", "--delay", "10ms")
	operator := dev.shell(t)
	for _, region := range []string{"eu", "us", "ap"} {
		await.True(t, "core knows the edge of "+region, func() bool { return len(operator.show(region).Edges) > 0 })
	}
	interrupt := func(when string, args ...string) error {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		return drill.Command().Run(ctx, slices.Concat(args, operator.flags, []string{"--for", "2m"}), onText{when, cancel}, io.Discard)
	}

	// Core refuses a drill while another one runs, so each step also proves that the previous one has left none.
	for _, step := range []struct {
		when string
		args []string
		want string
	}{
		{"clients exchange messages", []string{"partition", "us", "ap"}, "interrupted before the outage"},
		{"take 300ms longer", []string{"slow", "us", "ap"}, "interrupted; the drill was aborted"},
		{"leaves the network", []string{"edge", "edge-ap"}, "interrupted; the drill was aborted"},
	} {
		if err := interrupt(step.when, step.args...); err == nil || !strings.Contains(err.Error(), step.want) {
			t.Errorf("%v: got %v, want %q", step.args, err, step.want)
		}
	}
}
