package experience

import (
	"slices"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// The states of an edge's or a region's service.
const (
	Idle     = "idle" // it has no users
	Good     = "good"
	Unknown  = "unknown" // an edge does not report, or is too old to
	Degraded = "degraded"
)

// States returns all states. A region has the last one of these that any of its edges has.
func States() []string { return []string{Idle, Good, Unknown, Degraded} }

// Figures are the service of an edge or a region during the last Window.
type Figures struct {
	State    string   `json:"state" enum:"service" doc:"idle: there are no users; unknown: an edge does not report, so the figures are incomplete"`
	Symptoms []string `json:"symptoms,omitempty"`
	Users    uint64   `json:"users" doc:"connections now, without canaries; the other figures cover the last 15 s"`
	Entered  uint64   `json:"entered"`
	Refused  uint64   `json:"refused" doc:"attempts to get in that were refused as the client's fault"`
	Shed     uint64   `json:"shed" doc:"attempts to get in that the service could not handle"`
	Accepted uint64   `json:"accepted" doc:"messages; of each sender at most one in 2 s"`
	Failed   uint64   `json:"failed" doc:"the same, for messages that failed in the service"`
	AckMS    uint32   `json:"ack_p90_ms,omitempty" doc:"nine in ten messages are acknowledged within this time; in a region, on its slowest edge"`
	AgeMS    uint32   `json:"age_p90_ms,omitempty" doc:"the same, from a message's entry into the log to its delivery"`

	Entering Turnout `json:"entering" doc:"the people who have lately tried to connect or to join a room"`
	Speaking Turnout `json:"speaking" doc:"the people and back ends who have lately tried to publish"`
}

// A Turnout counts the people who have lately tried to do something.
type Turnout struct {
	Tried   uint64 `json:"tried"`
	Failed  uint64 `json:"failed" doc:"those who have not succeeded since"`
	Refusal string `json:"refusal,omitempty" doc:"what most of those were told"`
}

func turnoutOf(report *rpc.Turnout) Turnout {
	return Turnout{Tried: uint64(report.GetTried()), Failed: uint64(report.GetFailed()), Refusal: report.GetRefusal()}
}

func (t *Turnout) add(edge Turnout) {
	if edge.Failed > t.Failed {
		t.Refusal = edge.Refusal
	}
	t.Tried += edge.Tried
	t.Failed += edge.Failed
}

// Add includes the figures of an edge.
func (f *Figures) Add(edge Figures) {
	if slices.Index(States(), edge.State) > slices.Index(States(), f.State) {
		f.State = edge.State
	}
	for _, symptom := range edge.Symptoms {
		if !slices.Contains(f.Symptoms, symptom) {
			f.Symptoms = append(f.Symptoms, symptom)
		}
	}

	f.Users += edge.Users
	f.Entered += edge.Entered
	f.Refused += edge.Refused
	f.Shed += edge.Shed
	f.Accepted += edge.Accepted
	f.Failed += edge.Failed
	f.AckMS = max(f.AckMS, edge.AckMS)
	f.AgeMS = max(f.AgeMS, edge.AgeMS)
	f.Entering.add(edge.Entering)
	f.Speaking.add(edge.Speaking)
}

// EdgeService is the service of one edge.
type EdgeService struct {
	Name string `json:"name"`
	Figures
	Refusal string `json:"refusal,omitempty" doc:"the main reason: token, origin, handshake, limit or join"`
}

func figuresOf(report *rpc.Experience) Figures {
	state := Good
	switch {
	case report == nil:
		state = Unknown
	case len(report.GetSymptoms()) > 0:
		state = Degraded
	case report.GetUsers() == 0:
		state = Idle
	}

	return Figures{
		State:    state,
		Symptoms: report.GetSymptoms(),
		Users:    uint64(report.GetUsers()),
		Entered:  uint64(report.GetEntered()),
		Refused:  uint64(report.GetRefused()),
		Shed:     uint64(report.GetShed()),
		Accepted: uint64(report.GetAccepted()),
		Failed:   uint64(report.GetFailed()),
		AckMS:    report.GetAckP90Ms(),
		AgeMS:    report.GetAgeP90Ms(),
		Entering: turnoutOf(report.GetEntering()),
		Speaking: turnoutOf(report.GetSpeaking()),
	}
}
