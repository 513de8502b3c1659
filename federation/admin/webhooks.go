package admin

import (
	"context"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/federation/webhook"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
)

type webhookList struct {
	Webhooks []service.Webhook `json:"webhooks"`
}

func (a *API) listWebhooks(context.Context, *nothing) (*webhookList, error) {
	list, err := a.webhooks.List()
	return &webhookList{list}, err
}

type webhookIn struct {
	Webhook string `path:"webhook" doc:"its name"`
}

func (a *API) showWebhook(ctx context.Context, in *webhookIn) (*service.Webhook, error) {
	return a.webhooks.Get(ctx, in.Webhook)
}

type putWebhookIn struct {
	Webhook string   `path:"webhook" doc:"its name: letters, digits, - and _"`
	URL     string   `json:"url" doc:"where events are posted, such as https://example.com/barrage; the URL as GET shows it keeps its secrets"`
	Rooms   []string `json:"rooms,omitempty" doc:"patterns of room names; absent: all rooms"`
	Events  []string `json:"events,omitempty" doc:"types of events, or patterns such as message.*; absent: all but message.*"`
	Key     *uint32  `json:"key,omitempty" doc:"number of the key that signs, one more than before to replace it; absent: as before"`
	Off     string   `json:"off,omitempty" doc:"why nothing should be delivered; absent: the webhook is on"`

	KeepBytes *uint64 `json:"keep_bytes,omitempty" doc:"how many bytes of events a shard keeps, 1 MiB to 16 GiB; absent: as before, or 256 MiB"`
	ReplayMS  *uint64 `json:"replay_ms,omitempty" doc:"up to which age delivered events are kept for a replay, 0 to 24 hours; absent: as before, or 1 hour"`

	MaxBodyBytes *uint32                 `json:"max_body_bytes,omitempty" doc:"size of the largest body that is sent, 4 KiB to 4 MiB; absent: as before, or 96 KiB"`
	Headers      []service.WebhookHeader `json:"headers,omitempty" doc:"sent with every request; absent: as before"`

	// The rest of a service.Webhook, so that the response to GET can be sent back.
	Name      string                 `json:"name,omitempty" doc:"cannot be changed"`
	PublicKey string                 `json:"public_key,omitempty" doc:"cannot be changed"`
	Secret    string                 `json:"secret,omitempty" doc:"cannot be changed"`
	Skipped   []service.SkippedEvent `json:"skipped,omitempty" doc:"is no setting, and has no effect"`
}

func (a *API) putWebhook(ctx context.Context, in *putWebhookIn) (*service.Webhook, error) {
	if in.Name != "" && in.Name != in.Webhook {
		return nil, rest.Invalid("name %.80q differs from the name in the path; a webhook cannot be renamed, so leave it out", in.Name)
	}
	return a.webhooks.Put(ctx, in.Webhook, webhook.Change{
		URL: in.URL, Rooms: in.Rooms, Events: in.Events, Key: in.Key, Off: in.Off, KeepBytes: in.KeepBytes, ReplayMS: in.ReplayMS,
		MaxBodyBytes: in.MaxBodyBytes, Headers: in.Headers, PublicKey: in.PublicKey, Secret: in.Secret,
	})
}

type removedWebhook struct {
	Name string `json:"name"`
}

func (a *API) removeWebhook(ctx context.Context, in *webhookIn) (*removedWebhook, error) {
	return &removedWebhook{in.Webhook}, a.webhooks.Remove(ctx, in.Webhook)
}

func (a *API) testWebhook(ctx context.Context, in *webhookIn) (*service.WebhookAttempt, error) {
	return a.webhooks.Test(ctx, in.Webhook)
}

type replayIn struct {
	Webhook string `path:"webhook" doc:"its name"`
	LastMS  uint64 `json:"last_ms" doc:"how far back, at most 24 hours"`
}

func (a *API) replayWebhook(ctx context.Context, in *replayIn) (*service.WebhookReplay, error) {
	return a.webhooks.Replay(ctx, in.Webhook, in.LastMS)
}

type deliveryList struct {
	Deliveries []service.WebhookAttempt `json:"deliveries"`
}

func (a *API) webhookDeliveries(ctx context.Context, in *webhookIn) (*deliveryList, error) {
	list, err := a.webhooks.Deliveries(ctx, in.Webhook)
	return &deliveryList{list}, err
}
