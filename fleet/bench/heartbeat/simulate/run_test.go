package simulate_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/heartbeat/simulate"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestSimulationMeetsAllBars(t *testing.T) {
	need.Tier(t, need.Slow)
	o := simulate.Defaults()
	o.Clients = 100
	r, err := o.Run(t.Context(), []time.Duration{time.Minute}, t.Logf)
	if err != nil {
		t.Fatal(err)
	}
	if len(r.Floors[0].Bars) == 0 {
		t.Fatal("the report has no bars")
	}
	for _, b := range r.Floors[0].Bars {
		if !b.Met() {
			t.Errorf("%s: %.3g %s, the limit is %g (seed %d)", b.Name, b.Got, b.Unit, b.Limit, o.Seed)
		}
	}
}

func TestBaselinesDoWorse(t *testing.T) {
	o := simulate.Defaults()
	o.Clients = 100
	ours := simulate.Rule{Floor: time.Minute, Cap: 580 * time.Second}
	for _, nat := range simulate.NATs() {
		barrage, mars := o.Alone(idle.TCP, nat, ours), o.Alone(idle.TCP, nat, simulate.Rule{Mars: true})
		if mars.Dark < 5*barrage.Dark || mars.RightBeats[0] < 5*barrage.RightBeats[0] {
			t.Errorf("%v: Mars %+v, Barrage %+v", nat, mars, barrage)
		}
		often := o.Alone(idle.TCP, nat, simulate.Rule{Every: 30 * time.Second})
		if often.Beats < 10*barrage.Beats || often.Deaths > 0 {
			t.Errorf("%v: every 30 s %+v, Barrage %+v", nat, often, barrage)
		}
	}
}

func TestNetworksAreDeterministic(t *testing.T) {
	o := simulate.Defaults()
	o.Clients = 20
	rule := simulate.Rule{Floor: time.Minute, Cap: 1500 * time.Second}
	one, two := o.Alone(idle.TCP, simulate.Silent, rule), o.Alone(idle.TCP, simulate.Silent, rule)
	o.Seed++
	other := o.Alone(idle.TCP, simulate.Silent, rule)
	if !reflect.DeepEqual(one, two) || reflect.DeepEqual(one, other) {
		t.Errorf("%+v\n%+v\nwith another seed: %+v", one, two, other)
	}
}

func TestPhonesLearnNoFalseLimit(t *testing.T) {
	o := simulate.Defaults()
	o.Clients, o.Span = 120, 12*time.Hour
	o.TCP = simulate.Timeouts{{Share: 100, From: time.Hour, To: time.Hour}}
	a, err := o.Audience(t.Context(), simulate.Rule{Floor: 25 * time.Second, Cap: 1500 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	if a.Connections < 300 || a.FalseLimits > 0 {
		t.Errorf("%d of %d connections began with a false limit", a.FalseLimits, a.Connections)
	}
}
