package view

import (
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// Webhook is an address of an application's back end that gets the events of rooms.
type Webhook struct {
	Name      string   `json:"name"`
	URL       string   `json:"url"`
	Rooms     []string `json:"rooms" doc:"patterns of room names; empty: all rooms"`
	Events    []string `json:"events" doc:"types of events; empty: all but message.*"`
	Key       uint32   `json:"key" doc:"number of the key that signs; the one before signs too"`
	Off       string   `json:"off,omitempty" doc:"why nothing is delivered; absent: the webhook is on"`
	KeepBytes uint64   `json:"keep_bytes" doc:"how many bytes of events a shard keeps"`
	ReplayMS  uint64   `json:"replay_ms" doc:"up to which age delivered events are kept for a replay"`
	PublicKey string   `json:"public_key,omitempty" doc:"verifies signatures of version v1a (Ed25519)"`
	Secret    string   `json:"secret,omitempty" doc:"verifies signatures of version v1 (HMAC-SHA256); only shown to admins"`
}

// OfWebhook converts a webhook of the cluster's state. It has no keys.
func OfWebhook(w *rpc.Webhook) Webhook {
	return Webhook{
		Name: w.GetName(), URL: w.GetUrl(), Rooms: append([]string{}, w.GetRooms()...), Events: append([]string{}, w.GetEvents()...),
		Key: w.GetKey(), Off: w.GetOff(), KeepBytes: w.EventBytes(), ReplayMS: w.GetReplayMs(),
	}
}

// WebhookAttempt is one request to a webhook's receiver.
type WebhookAttempt struct {
	Time   time.Time `json:"time"`
	Status int       `json:"status,omitempty" doc:"HTTP status; absent: there was no answer"`
	TookMS uint64    `json:"took_ms"`
	Events int       `json:"events" doc:"number of events in the request"`
	Error  string    `json:"error,omitempty" doc:"why the events were not delivered; absent: they were"`
}

// WebhookReplay says which events a webhook receives again.
type WebhookReplay struct {
	Since    time.Time `json:"since" doc:"all events from this time on are sent again, with the same ids"`
	Complete bool      `json:"complete" doc:"whether that is as far back as was asked for"`
	Missing  string    `json:"missing,omitempty" doc:"why earlier events cannot be replayed"`
}
