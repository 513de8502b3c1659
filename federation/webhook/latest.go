package webhook

import (
	"maps"
	"slices"
	"sync"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxLatest is how many attempts, and how many skipped events, are remembered for each webhook.
const maxLatest = 100

// latest holds the newest records of this process, by webhook.
type latest[T any] struct {
	mu sync.Mutex     // guards the field below
	by map[string][]T // the oldest first
}

func (a *latest[T]) add(webhook string, one T) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.by == nil {
		a.by = map[string][]T{}
	}
	list := append(a.by[webhook], one)
	a.by[webhook] = list[max(0, len(list)-maxLatest):]
}

// newest returns the records of a webhook, the newest first.
func (a *latest[T]) newest(webhook string) []T {
	a.mu.Lock()
	defer a.mu.Unlock()
	list := append([]T{}, a.by[webhook]...)
	slices.Reverse(list)
	return list
}

// keep removes the webhooks that are not in the list.
func (a *latest[T]) keep(webhooks []*rpc.Webhook) {
	a.mu.Lock()
	defer a.mu.Unlock()
	known := map[string]bool{}
	for _, w := range webhooks {
		known[w.GetName()] = true
	}
	maps.DeleteFunc(a.by, func(name string, _ []T) bool { return !known[name] })
}
