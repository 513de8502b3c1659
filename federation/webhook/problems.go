package webhook

import (
	"slices"

	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Problems returns the settings of this process that stop deliveries. Unlike a receiver's outage, they do not end by
// themselves, so they are reported before any event is late.
func (s *Service) Problems() (found []*rpc.Problem) {
	isOn := func(w *rpc.Webhook) bool { return w.GetOff() == "" }
	if s.keys == nil && slices.ContainsFunc(s.cluster.Latest().State.GetWebhooks().GetWebhooks(), isOn) {
		return []*rpc.Problem{problem.NoWebhookSecret()}
	}

	for _, t := range s.running() {
		if t.refused.Load() {
			found = append(found, problem.WebhookBehind.About("webhook "+t.name,
				"it may not connect to the receiver of webhook %s; for a private network, set webhooks.private. See barrage webhook deliveries %[1]s", t.name))
		}
	}
	return found
}
