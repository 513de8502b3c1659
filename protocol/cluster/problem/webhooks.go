package problem

import (
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// MaxWebhookDelay is the age at which an undelivered event is a problem.
	MaxWebhookDelay = 10 * time.Minute
	// WebhookBacklog follows the webhook's name in the cause of that problem.
	WebhookBacklog = "has undelivered events that are more than 10 minutes old"
	// WebhookGone is why a webhook is off if its receiver has asked for that. Clusters have stored this text.
	WebhookGone = "the receiver answered 410 Gone: it wants no more events"

	noWebhookSecret = "it delivers no webhooks, because webhooks.secret is not set"
)

// NoWebhookSecret returns the problem of a federation process that cannot sign deliveries.
func NoWebhookSecret() *rpc.Problem { return WebhookBehind.About("webhooks.secret", noWebhookSecret) }

// confirmMissingSecrets keeps the reports of NoWebhookSecret only if no process delivers. One that has the secret
// takes over all queues.
func (l *list) confirmMissingSecrets(st *rpc.ClusterStatusResponse) {
	isMissing := func(p *rpc.Problem) bool { return p.GetCause() == noWebhookSecret }
	delivers := func(r *rpc.ProblemReport) bool {
		return strings.HasPrefix(r.GetSource(), FederationSource) && !slices.ContainsFunc(r.GetProblems(), isMissing)
	}

	for _, n := range st.GetNodes() {
		if slices.ContainsFunc(n.GetKnownProblems().GetReports(), delivers) {
			*l = slices.DeleteFunc(*l, func(item Item) bool { return item.Cause == noWebhookSecret })
			return
		}
	}
}

// addGoneWebhooks reports the webhooks that are paused without an operator's decision. No process reads their events, so none
// reports their backlog.
func (l *list) addGoneWebhooks(state *rpc.ControlState) {
	for _, webhook := range state.GetWebhooks().GetWebhooks() {
		if webhook.GetOff() == WebhookGone {
			l.add("", "", WebhookBehind.About("paused webhook "+webhook.GetName(),
				"webhook %s is paused, because its receiver answered 410 Gone; resume it with barrage webhook set %[1]s, or remove it", webhook.GetName()))
		}
	}
}

func (e Item) isWebhookBacklog() bool {
	return e.Kind == WebhookBehind && strings.HasSuffix(e.Cause, WebhookBacklog)
}
