package gate

import (
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/protocol/cluster/experience"
)

const (
	// minMessages is the smallest number of publishes that shows a bound to be met.
	minMessages = 50
	// maxSlowPercent is the share of acknowledgements beyond the 99th percentile.
	maxSlowPercent = 1
	// worseFactor is how much an older problem may seem to grow by chance.
	worseFactor = 1.5
)

// The names of the bounds. They are stored in baselines.
const (
	boundErrors     = "errors"
	boundLatency    = "latency"
	boundReconnects = "reconnects"
)

// A measurement is the value that a bound limits.
type measurement struct {
	name    string
	text    string
	bad     float64
	cases   float64
	percent float64
	limit   float64
}

// messages returns the outcomes of users' publishes. If there are none, it returns those of the canary's.
func (p period) messages(canarySent int) (o outcomes, ofUsers bool) {
	o = p.users
	o.accepted -= min(float64(canarySent), p.mixed)
	if o.accepted+o.failed < 1 {
		return p.all, false
	}
	return o, true
}

// measure returns a measurement for each bound that a cluster's rules have.
func measure(h *history, p period, canarySent int) (list []measurement) {
	messages, ofUsers := p.messages(canarySent)
	rules := h.Rules

	if rules.Errors > 0 {
		m := measurement{name: boundErrors, bad: messages.failed, cases: messages.accepted + messages.failed, limit: rules.Errors}
		m.percent = 100 * m.bad / max(m.cases, 1)
		m.text = fmt.Sprintf("%.2f %% of %.0f publishes are refused, %g %% at most", m.percent, m.cases, m.limit)
		list = append(list, m)
	}

	if rules.Latency > 0 {
		m := measurement{name: boundLatency, bad: messages.slow, cases: messages.accepted, limit: maxSlowPercent}
		if ofUsers {
			m.cases = p.users.accepted // an old edge's histogram includes the canary's messages
		}
		m.percent = 100 * m.bad / max(m.cases, 1)
		m.text = fmt.Sprintf("%.2f %% of %.0f acknowledgements take more than %s, %g %% at most", m.percent, m.cases, rules.Latency, m.limit)
		list = append(list, m)
	}

	if rules.Reconnects > 0 {
		m := measurement{name: boundReconnects, bad: p.dropped, cases: max(h.users, p.dropped), limit: rules.Reconnects}
		if p.length > 0 {
			m.percent = 100 * m.bad / max(m.cases, 1) / p.length.Minutes()
		}
		m.text = fmt.Sprintf("%.2f %% of %.0f connections end a minute, %g %% at most", m.percent, m.cases, m.limit)
		list = append(list, m)
	}
	return list
}

// findCanaryRefusals describes how the canary's publishes break the bound for errors; empty: they do not. The
// canary stands in for users who write too little to show that. All publishes cannot, because one sender may flood.
func findCanaryRefusals(h *history, p period, before *baseline, canary CanaryResult) string {
	messages, ofUsers := p.messages(canary.Sent)
	hasFewUsers := ofUsers && messages.accepted+messages.failed < minMessages
	if h.Rules.Errors == 0 || !hasFewUsers || canary.Retries < experience.MinCases {
		return ""
	}

	percent := 100 * float64(canary.Retries) / float64(canary.Sent+canary.Retries)
	if percent <= max(h.Rules.Errors, worseFactor*before.Percent[boundErrors]) {
		return ""
	}
	return fmt.Sprintf("%.2f %% of the canary's publishes are refused, %g %% at most", percent, h.Rules.Errors)
}

// A harm is a way in which users are served worse than before.
type harm struct {
	text    string
	lockout bool
	counted bool // it comes from the counts of a period, so it stays until another period begins
	lasting bool // if it is not counted: it has outlasted the gate's patience

	// Of a trouble.
	isProblem bool
	isSilence bool
	unproven  bool // it may have another cause than the change
}

// refusalTexts describe the symptoms in which users are refused as if it were their own fault. The canary has its own issuer
// and room, so it does not suffer from those.
var refusalTexts = map[experience.Symptom]string{
	experience.LockedOut: "users are locked out",
	experience.Unheard:   "users' messages are refused",
}

func isRefusal(symptom experience.Symptom) bool { return refusalTexts[symptom] != "" }

// findHarms compares a cluster with its baseline. older are the problems that it already had.
func (r *round) findHarms(h *history, p period, before *baseline) (harms []harm, older []string) {
	// A bound may be more generous than a symptom's fixed limit.
	ignored := map[experience.Symptom]bool{
		experience.Slow:      h.Rules.Latency > experience.MaxAck,
		experience.Failing:   h.Rules.Errors > 100*experience.MaxFailedShare,
		experience.LockedOut: h.Rules.AllowLockout,
		experience.Unheard:   h.Rules.AllowLockout,
	}

	canarySent := r.canary(h.Region, p.from).Sent
	for _, m := range measure(h, p, canarySent) {
		switch {
		case m.name == boundLatency && r.disturbed:
		case m.percent <= m.limit || m.bad < experience.MinCases:
		case m.percent <= worseFactor*before.Percent[m.name]:
			older = append(older, m.text)
		default:
			harms = append(harms, harm{text: m.text, counted: true})
		}
	}

	for _, symptom := range experience.Symptoms() {
		state := h.symptoms[symptom]
		text := "edges report the symptom " + string(symptom)
		if isRefusal(symptom) {
			text = refusalTexts[symptom] + ": " + text
		}
		switch {
		case !state.present || ignored[symptom]:
		case slices.Contains(before.Symptoms, symptom):
			older = append(older, text)
		default:
			harms = append(harms, harm{text: text, lockout: symptom == experience.LockedOut, lasting: state.lasted >= patienceWith(symptom)})
		}
	}
	return harms, older
}
