package upstream

import "sync"

// watchers are the channels from Watch.
type watchers struct {
	mu   sync.Mutex // guards the field below
	list []chan struct{}
}

// Watch returns a new channel that has a value when State may have changed.
func (c *Client) Watch() <-chan struct{} {
	w := &c.watchers
	w.mu.Lock()
	defer w.mu.Unlock()
	wake := make(chan struct{}, 1)
	w.list = append(w.list, wake)
	return wake
}

func (w *watchers) wake() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, wake := range w.list {
		notify(wake)
	}
}
