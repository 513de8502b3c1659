package simulate

import (
	"context"
	"fmt"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

// A Line has the results of one rule without other clients, for each kind of NAT.
type Line struct {
	Rule string  `json:"rule"`
	NATs []Alone `json:"nats"` // by NAT; one entry for QUIC, which continues behind every kind

	rule Rule
}

// A Report has the results of a simulation.
type Report struct {
	TCP       []Line     `json:"tcp"`
	QUIC      []Line     `json:"quic"`
	Floors    []Floor    `json:"floors"`
	Audiences []Audience `json:"audiences"`
}

// A Floor has the results for one shortest interval.
type Floor struct {
	Floor       time.Duration `json:"floor"`
	TCPMembers  Members       `json:"tcp_members"`
	QUICMembers Members       `json:"quic_members"`
	FallAlone   Fall          `json:"fall_alone"`
	FallMembers Fall          `json:"fall_members"`
	Paths       Paths         `json:"paths"`
	Bars        []Bar         `json:"bars"`
}

// shortCap is for systems that end idle processes earlier.
const shortCap = 580 * time.Second

// baselineRules returns the rules that Barrage's rule is compared with.
func baselineRules() []Rule {
	return []Rule{{Every: 30 * time.Second}, {Every: 60 * time.Second}, {Every: 270 * time.Second}, {Mars: true}}
}

func (r Rule) String() string {
	switch {
	case r.Every > 0:
		return fmt.Sprintf("fixed, %v s", r.Every.Seconds())
	case r.Mars:
		return "Mars"
	}

	text := fmt.Sprintf("Barrage, %v to %v s", r.Floor.Seconds(), r.Cap.Seconds())
	if r.SideFlow {
		text += ", side flow"
	}
	return text
}

// Run simulates everything, with each of the floors. It reports each step to progress.
func (o *Options) Run(ctx context.Context, floors []time.Duration, progress func(format string, args ...any)) (r Report, err error) {
	tcp := baselineRules()
	quic := baselineRules()
	for _, side := range []bool{false, true} {
		quic = append(quic, Rule{Floor: heartbeat.DefaultFloor, Cap: heartbeat.QUICCap, SideFlow: side})
		for _, floor := range floors {
			for _, longest := range []time.Duration{heartbeat.DefaultCap, shortCap} {
				tcp = append(tcp, Rule{Floor: floor, Cap: max(longest, floor), SideFlow: side})
			}
		}
	}

	for i, rule := range tcp {
		progress("simulating TCP, rule %d of %d", i+1, len(tcp))
		line := Line{Rule: rule.String(), rule: rule}
		for _, nat := range NATs() {
			if err := ctx.Err(); err != nil {
				return Report{}, err
			}
			line.NATs = append(line.NATs, o.Alone(idle.TCP, nat, rule))
		}
		r.TCP = append(r.TCP, line)
	}

	for i, rule := range quic {
		progress("simulating QUIC, rule %d of %d", i+1, len(quic))
		r.QUIC = append(r.QUIC, Line{rule.String(), []Alone{o.Alone(idle.QUIC, Silent, rule)}, rule})
	}

	for _, floor := range floors {
		if err := ctx.Err(); err != nil {
			return Report{}, err
		}

		progress("simulating classes of networks, with a floor of %s", human.Duration(floor))
		rules := heartbeat.RulesFor(idle.TCP, false, floor, 0)
		f := Floor{
			Floor:       floor,
			TCPMembers:  o.Members(idle.TCP, rules),
			QUICMembers: o.Members(idle.QUIC, heartbeat.RulesFor(idle.QUIC, false, 0, 0)),
			FallAlone:   o.Fall(rules, false),
			FallMembers: o.Fall(rules, true),
			Paths:       o.Paths(rules),
		}
		f.Bars = o.bars(&r, &f)
		r.Floors = append(r.Floors, f)
	}

	for _, rule := range append(baselineRules(), Rule{Floor: heartbeat.DefaultFloor, Cap: heartbeat.DefaultCap}) {
		progress("simulating a mix of phones: %v", rule)
		a, err := o.Audience(ctx, rule)
		if err != nil {
			return Report{}, err
		}
		r.Audiences = append(r.Audiences, a)
	}
	return r, nil
}

// find returns the results for one setting of Barrage's rule.
func find(lines []Line, floor, longest time.Duration, side bool) []Alone {
	for _, l := range lines {
		if l.rule == (Rule{Floor: floor, Cap: max(longest, floor), SideFlow: side}) {
			return l.NATs
		}
	}
	return nil
}
