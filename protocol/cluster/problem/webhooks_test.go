package problem

import (
	"slices"
	"strings"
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

// While a receiver is down, the federation processes of all regions take turns with its queues.
func TestWebhookBacklogBelongsToNoRegion(t *testing.T) {
	const cause = "webhook shop has undelivered events that are more than 10 minutes old"
	backlogSince := func(sinceMs int64) *rpc.Problem {
		return &rpc.Problem{Kind: string(WebhookBehind), Cause: cause, SinceMs: sinceMs}
	}
	refused := WebhookBehind.Because("it may not connect to the receiver of webhook shop")
	st := cluster("a", 0)
	st.Nodes[0].KnownProblems.Reports = []*rpc.ProblemReport{
		{Region: "eu", Source: FederationSource + "f1", Problems: []*rpc.Problem{backlogSince(2000), refused}},
		{Region: "us", Source: FederationSource + "f2", Problems: []*rpc.Problem{backlogSince(1000)}},
	}

	got := List(st, time.Time{})

	want := []Item{
		{Kind: WebhookBehind, Cause: cause, Runbook: WebhookBehind.Runbook(), SinceMs: 1000},
		{Kind: WebhookBehind, Region: "eu", Source: FederationSource + "f1", Cause: refused.GetCause(), Runbook: WebhookBehind.Runbook()},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

func TestWebhookPausedByItsReceiverIsListed(t *testing.T) {
	st := cluster("a", 0)
	st.Nodes[0].KnownProblems.Reports = []*rpc.ProblemReport{{Source: FederationSource + "f1"}}
	st.State.Webhooks = &rpc.Webhooks{Webhooks: []*rpc.Webhook{
		{Name: "archive", Off: "maintenance"},
		{Name: "shop", Off: "the receiver answered 410 Gone: it wants no more events"}, // as 0.5.0 has stored it
	}}

	got := List(st, time.Time{})

	if len(got) != 1 || got[0].Kind != WebhookBehind || !strings.HasPrefix(got[0].Cause, "webhook shop is paused") {
		t.Errorf("got %v, want only the pause of shop", got)
	}
}
