package webhook

import (
	"maps"
	"slices"
	"sync"

	"github.com/barrage-im/barrage/federation/view"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxAttempts is how many attempts are remembered for each webhook.
const maxAttempts = 100

// attempts are the last attempts of this process, by webhook.
type attempts struct {
	mu sync.Mutex                       // guards the field below
	by map[string][]view.WebhookAttempt // the oldest first
}

func (a *attempts) add(webhook string, one view.WebhookAttempt) {
	a.mu.Lock()
	defer a.mu.Unlock()
	list := append(a.by[webhook], one)
	a.by[webhook] = list[max(0, len(list)-maxAttempts):]
}

// newest returns the attempts for a webhook, the newest first.
func (a *attempts) newest(webhook string) []view.WebhookAttempt {
	a.mu.Lock()
	defer a.mu.Unlock()
	list := append([]view.WebhookAttempt{}, a.by[webhook]...)
	slices.Reverse(list)
	return list
}

// keep forgets the webhooks that are not in the list.
func (a *attempts) keep(webhooks []*rpc.Webhook) {
	a.mu.Lock()
	defer a.mu.Unlock()
	known := map[string]bool{}
	for _, w := range webhooks {
		known[w.GetName()] = true
	}
	maps.DeleteFunc(a.by, func(name string, _ []view.WebhookAttempt) bool { return !known[name] })
}
