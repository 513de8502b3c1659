package problem

import (
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestMissingWebhookSecretCountsOnlyIfNoProcessDelivers(t *testing.T) {
	st := cluster("a", 0)
	known := st.Nodes[0].KnownProblems

	known.Reports = []*rpc.ProblemReport{{Source: FederationSource + "f1", Problems: []*rpc.Problem{NoWebhookSecret()}}}
	if got := List(st, time.Time{}); len(got) != 1 || got[0].Kind != WebhookBehind {
		t.Errorf("got %v, want the missing secret", got)
	}

	known.Reports = append(known.Reports, &rpc.ProblemReport{Source: FederationSource + "f2"})
	if got := List(st, time.Time{}); len(got) != 0 {
		t.Errorf("got %v, want no problem while f2 delivers", got)
	}
}

// A rollout restarts federation processes, and so moves their queues into other regions.
func TestWebhookBacklogBelongsToNoRegion(t *testing.T) {
	const source = FederationSource + "f1"
	backlog := WebhookBehind.Because("webhook shop has undelivered events that are more than 10 minutes old")
	refused := WebhookBehind.Because("it may not connect to the receiver of webhook shop")
	st := cluster("a", 0)
	st.Nodes[0].KnownProblems.Reports = []*rpc.ProblemReport{{Region: "eu", Source: source, Problems: []*rpc.Problem{backlog, refused}}}

	got := List(st, time.Time{})

	want := []Item{
		{Kind: WebhookBehind, Source: source, Cause: backlog.GetCause(), Runbook: WebhookBehind.Runbook()},
		{Kind: WebhookBehind, Region: "eu", Source: source, Cause: refused.GetCause(), Runbook: WebhookBehind.Runbook()},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}
