package rights_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

// In rooms of the kind "brief", a held message expires after two seconds.
const briefPolicy = `  - {pattern: "app:brief:*", retain_age_ms: 2000, ` + commonPolicy + `}`

type event struct {
	Type, Room, User, By, Key string
	Item                      uint64
	Shadow                    bool
}

// receiveDecisions sets up a webhook. The function that it returns waits for the decision in a room.
func receiveDecisions(t *testing.T, s *site) func(*room) event {
	var events sync.Map
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var body struct{ Data struct{ Events []event } }
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
			t.Error(err)
		}
		for _, e := range body.Data.Events {
			events.Store(e.Room, e)
		}
	}))
	t.Cleanup(receiver.Close)
	probe := s.newRoom(t, "live")
	probe.do(staff, "PUT /v1/webhooks/shop", object{"url": receiver.URL, "events": []string{"message.approved", "message.denied"}})
	received := func(r *room) error {
		if _, ok := events.Load(r.name); !ok {
			return fmt.Errorf("no event for %s", r.name)
		}
		return nil
	}
	// The shard keeps events only after it has learned of the webhook.
	eventually(t, func() error {
		probe.hold()
		probe.moderate(moderator, object{"action": "deny", "item": probe.item})
		return received(probe)
	})
	return func(r *room) event {
		eventually(r.t, func() error { return received(r) })
		e, _ := events.Load(r.name)
		return e.(event)
	}
}

func TestWebhookReportsVerdictOfPaidMessage(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	s := startSite(t, briefPolicy)
	// Spam rules do not apply to back ends, but word lists do.
	const words = "%list 1\n%language en\n%license CC0-1.0\nholdword\taction=hold\nshadowword\taction=shadow\n"
	s.CLI(t, 0).Run(t, "filter", "push", tempfile.Write(t, "words.txt", words))
	decision := receiveDecisions(t, s)
	for _, tc := range []struct {
		name, kind, text, action string
		want                     event
		viewers                  string
	}{
		{"approved", "live", "holdword", "approve", event{Type: "message.approved"}, "ok"},
		{"approved but shadowed", "live", "holdword shadowword", "approve", event{Type: "message.approved", Shadow: true}, "hidden"},
		{"denied", "live", "holdword", "deny", event{Type: "message.denied"}, "hidden"},
		{"expired", "brief", "holdword", "", event{Type: "message.denied"}, "hidden"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := s.newRoom(t, tc.kind)
			paid := object{"key": "order-7", "kind": "paid", "as": author.user(), "text": tc.text}
			res := r.send(backEnd, s.far.api, request{postMessage, paid}).require(t, "held")
			var held struct{ Item struct{ ID uint64 } }
			must(t, json.Unmarshal([]byte(res.text), &held))
			want := tc.want
			want.Room, want.User, want.Key, want.Item = r.name, author.user(), "order-7", held.Item.ID
			if tc.action != "" {
				r.moderate(moderator, object{"action": tc.action, "item": held.Item.ID})
				want.By = moderator.user()
			}
			if got := decision(r); got != want {
				t.Errorf("got %+v, want %+v", got, want)
			}
			r.do(reporter, getMessages, nil).showing("holdword").require(t, tc.viewers)
		})
	}
}

func TestGoClientReportsDenial(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	s := startSite(t, briefPolicy)
	for name, kind := range map[string]string{"denied": "live", "expired": "brief"} {
		t.Run(name, func(t *testing.T) {
			r, token := s.newRoom(t, kind), s.token(t, author)
			c, err := client.Dial(t.Context(), client.Config{
				Endpoints: []string{s.near.url()},
				Token:     func(context.Context) (string, error) { return token, nil },
			})
			must(t, err)
			defer c.Close()
			denials := make(chan client.Denial, 8)
			_, err = c.Join(t.Context(), r.name, client.JoinOptions{}, client.Events{OnDenial: func(d client.Denial) { denials <- d }})
			must(t, err)
			if name == "denied" {
				// The author must not hear of another user's denial.
				r.send(reporter, s.near.api, request{postMessage, object{"text": heldText}}).require(t, "held")
				r.findItem()
				r.moderate(moderator, object{"action": "deny", "item": r.item})
			}
			_, err = c.Publish(t.Context(), r.name, client.Message{Key: "k1", Text: heldText})
			if !errors.Is(err, &protocol.Error{Code: protocol.Held}) {
				t.Fatalf("got %v, want held", err)
			}
			if name == "denied" {
				r.findItem()
				r.moderate(moderator, object{"action": "deny", "item": r.item, "reason": "advertising"})
			}
			select {
			case got := <-denials:
				if got.Key != "k1" || (got.Reason == "advertising") != (name == "denied") {
					t.Errorf("got %+v", got)
				}
			case <-time.After(rig.Timeout):
				t.Fatal("OnDenial was not called")
			}
		})
	}
}
