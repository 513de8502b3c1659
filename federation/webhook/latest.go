package webhook

import (
	"maps"
	"slices"
	"sync"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxLatest is how many attempts, and how many skipped events, are remembered for each webhook.
const maxLatest = 100

// latest contains the newest records of this process, by webhook.
type latest[T any] struct {
	mu sync.Mutex     // guards the field below
	by map[string][]T // the oldest first
}

func (l *latest[T]) add(webhook string, record T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.by == nil {
		l.by = map[string][]T{}
	}
	list := append(l.by[webhook], record)
	l.by[webhook] = list[max(0, len(list)-maxLatest):]
}

// newest returns the records of a webhook, the newest first.
func (l *latest[T]) newest(webhook string) []T {
	l.mu.Lock()
	defer l.mu.Unlock()
	list := append([]T{}, l.by[webhook]...)
	slices.Reverse(list)
	return list
}

// keep removes the webhooks that are not in the list.
func (l *latest[T]) keep(webhooks []*rpc.Webhook) {
	l.mu.Lock()
	defer l.mu.Unlock()
	known := map[string]bool{}
	for _, w := range webhooks {
		known[w.GetName()] = true
	}
	maps.DeleteFunc(l.by, func(name string, _ []T) bool { return !known[name] })
}
