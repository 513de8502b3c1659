package webhook

import (
	"context"
	"crypto/rand"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/federation/cluster"
	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// List returns all webhooks, with their public keys and without secrets.
func (s *Service) List() ([]service.Webhook, error) {
	state := s.cluster.Latest()
	if state.View == nil {
		return nil, stateUnknownError(state)
	}
	list := []service.Webhook{}
	for _, w := range state.State.GetWebhooks().GetWebhooks() {
		v := s.view(w)
		v.Secret = ""
		list = append(list, v)
	}
	return list, nil
}

// Get returns one webhook with its keys.
func (s *Service) Get(ctx context.Context, name string) (*service.Webhook, error) {
	w, err := s.find(ctx, name)
	if err != nil {
		return nil, err
	}
	v := s.view(w)
	return &v, nil
}

// Remove removes a webhook.
func (s *Service) Remove(ctx context.Context, name string) error {
	res, err := s.core.DropWebhook(ctx, &rpc.RemoveWebhook{Name: name})
	if err != nil {
		return err
	}
	s.cluster.Refresh(ctx)
	return res.Err()
}

// Test sends a single event of type webhook.test, which belongs to no room. If the receiver
// accepts it, events that wait because of failures are sent at once.
func (s *Service) Test(ctx context.Context, name string) (*service.WebhookAttempt, error) {
	if s.keys == nil {
		return nil, noSecret()
	}
	w, err := s.find(ctx, name)
	if err != nil {
		return nil, err
	}

	id, body, err := encode(0, []Event{{ID: "test-" + rand.Text(), Type: testType, Time: time.Now().UTC().Truncate(time.Millisecond)}})
	if err != nil {
		return nil, err
	}
	out := s.attempt(ctx, w, id, body, 1)
	if t := s.target(name); t != nil && out.err == nil {
		t.resume()
	}
	a := out.attempt(1)
	return &a, nil
}

// Deliveries returns the last attempts of this process, the newest first.
func (s *Service) Deliveries(ctx context.Context, name string) ([]service.WebhookAttempt, error) {
	if _, err := s.find(ctx, name); err != nil {
		return nil, err
	}
	return s.attempts.newest(name), nil
}

func (s *Service) view(w *rpc.Webhook) service.Webhook {
	v := service.OfWebhook(w)
	v.Skipped = s.skips.newest(w.GetName())
	if s.keys != nil {
		pair := s.keys.pair(w.GetName(), w.GetKey())
		v.PublicKey, v.Secret = pair.PublicText(), pair.SecretText()
	}
	return v
}

// put stores a webhook. It updates w.Key, which core raises if a removed webhook of that name has used the number.
func (s *Service) put(ctx context.Context, w *rpc.Webhook) error {
	res, err := s.core.SetWebhook(ctx, &rpc.PutWebhook{Webhook: w})
	if err != nil {
		return err
	}

	w.Key = max(w.Key, res.GetWebhookKey())
	return res.Err()
}

// find returns a webhook of the latest state. If it is not there, it queries core: another
// process may just have set it.
func (s *Service) find(ctx context.Context, name string) (*rpc.Webhook, error) {
	state := s.cluster.Latest()
	if w := find(state, name); w != nil {
		return w, nil
	}

	state = s.cluster.Refresh(ctx)
	if state.View == nil {
		return nil, stateUnknownError(state)
	}
	if w := find(state, name); w != nil {
		return w, nil
	}
	return nil, protocol.Errorf(protocol.NotFound, "there is no webhook %.80q; GET /v1/webhooks lists all", name)
}

func find(state cluster.Status, name string) *rpc.Webhook {
	for _, w := range state.State.GetWebhooks().GetWebhooks() {
		if w.GetName() == name {
			return w
		}
	}
	return nil
}

func stateUnknownError(state cluster.Status) error {
	return protocol.Errorf(protocol.Unavailable, "the cluster's state is not known now: %v", state.Err)
}

func noSecret() error {
	return protocol.Errorf(protocol.Forbidden, "webhooks need a secret from which their keys are derived. Make one with: %s. "+
		"Give the same file to all federation processes, as webhooks.secret of their configuration", MakeSecret)
}

// switchOff records in the cluster's state that a receiver wants no more events. If that
// fails, the next delivery gets the same response, and switchOff is called again.
func (s *Service) switchOff(ctx context.Context, t *target, reason string) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	w := find(s.cluster.Refresh(ctx), t.name)
	if w == nil || w.GetOff() != "" || w.GetUrl() != t.url {
		return // it was changed in the meantime
	}

	w = proto.CloneOf(w)
	w.Off = reason
	if err := s.put(ctx, w); err != nil {
		s.log.Warn("could not switch a webhook off", "webhook", t.name, "reason", reason, "error", err)
		return
	}
	s.log.Warn("a webhook is off", "webhook", t.name, "reason", reason)
	s.cluster.Refresh(ctx)
	t.stop()
}
