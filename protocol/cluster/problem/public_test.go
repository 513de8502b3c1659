package problem

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/experience"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestPublicNamesNoUsersRoomsOrClients(t *testing.T) {
	st := cluster("a", 0)
	known := st.Nodes[0].KnownProblems
	known.Experiences = map[uint64]*rpc.Experience{1: {SentBytesPerS: 600, LargestSender: "private-user", LargestSenderBytesPerS: 500}}
	known.Own = []*rpc.Problem{
		CoreOverloaded.Because("the leaders stay"),
		ReplicaCannotVote.Because("it stopped at room private-room"),
		ProxyNotTrusted.Because("such as private-address"),
		PolicyNotEnforced.Because("the policy for private-pattern"),
		Kind("of-a-newer-release").Because("private-detail"),
	}

	full := List(st, time.Time{})
	public := Public(st, time.Time{}).Problems

	if got := strings.Count(fmt.Sprint(full), "private-"); got != len(known.Own) {
		t.Fatalf("the full list has %d private details, want %d: %v", got, len(known.Own), full)
	}
	if len(public) != len(full) {
		t.Errorf("got %d items, want %d", len(public), len(full))
	}
	if text := fmt.Sprint(public); strings.Contains(text, "private-") {
		t.Errorf("the public list has a private detail: %s", text)
	}
}

func TestPublicNamesNoBackEnd(t *testing.T) {
	refused := experience.Turnout{Tried: 1, Failed: 1, Refusal: `token audience, for "private-shop"`}
	figures := experience.Figures{Entering: refused, Speaking: refused}

	for _, symptom := range []experience.Symptom{experience.LockedOut, experience.Unheard} {
		want := "the server API keeps refusing a back end (reason: token audience)"
		if got := ofPublicSymptom(symptom, figures).GetCause(); got != want {
			t.Errorf("%s: got %q, want %q", symptom, got, want)
		}
	}
}

func TestPublicDoesNotGrowWithTheEdges(t *testing.T) {
	st := cluster("a", 0)
	known := st.Nodes[0].KnownProblems
	for i := range 1000 {
		known.Reports = append(known.Reports, &rpc.ProblemReport{
			Source:   fmt.Sprint("edge e", i),
			Region:   []string{"eu", "us"}[i%2],
			Problems: []*rpc.Problem{HookNotAnswering.Because("%s", strings.Repeat("long ", 1000))},
		})
	}
	known.Reports[999].Problems = append(known.Reports[999].Problems, EdgeOverloaded.Because("only this one"))

	got := map[string]int{}
	for _, item := range Public(st, time.Time{}).Problems {
		got[item.Region+" "+string(item.Kind)]++
		if len(item.Cause) > maxPublicCause+len("...") {
			t.Errorf("a cause has %d bytes", len(item.Cause))
		}
	}

	want := map[string]int{"eu hook-not-answering": 3, "us hook-not-answering": 3, "us edge-overloaded": 1}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestPublicHasEverySubject(t *testing.T) {
	st := cluster("a", 0)
	report := &rpc.ProblemReport{Source: FederationSource + "f1", Region: "eu"}
	want := []string{"webhook a", "webhook b", "webhook c", "webhook d"}
	for _, subject := range want {
		report.Problems = append(report.Problems, WebhookBehind.About(subject, "%s %s", subject, WebhookBacklog))
	}
	st.Nodes[0].KnownProblems.Reports = []*rpc.ProblemReport{report}

	var got []string
	for _, item := range Public(st, time.Time{}).Problems {
		got = append(got, item.Subject)
	}

	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPageSurvivesTheWire(t *testing.T) {
	item := Item{Kind: ChatIsLate, Region: "eu", Source: "edge e", Subject: "shard 1", Cause: "late", Runbook: "url", Symptom: true, Drill: true, Ended: true, SinceMs: 1}
	for field, value := range reflect.ValueOf(item).Fields() {
		if value.IsZero() {
			t.Fatalf("set %s in this test, and add it to rpc.ListedProblem", field.Name)
		}
	}

	page := Page{Problems: []Item{item}}
	if got := PageOf(page.Proto()); !reflect.DeepEqual(got, page) {
		t.Errorf("got %+v, want %+v", got, page)
	}
}

func TestEmptyPageIsNotNull(t *testing.T) {
	got, err := json.Marshal(PageOf(Public(cluster("a", 0), time.Time{}).Proto()))
	if want := `{"problems":[]}`; err != nil || string(got) != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}
