package webhook

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

func headers(namesAndValues ...string) (list []service.WebhookHeader) {
	for pair := range slices.Chunk(namesAndValues, 2) {
		list = append(list, service.WebhookHeader{Name: pair[0], Value: pair[1]})
	}
	return list
}

func TestSecretsAreHiddenAndKept(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		shop, core := n.serve(t, "10.0.0.1", nil), newFakeCore()
		core.state.Level = rpc.Level
		s, _ := process(t, core, n)
		url := "http://ann:sesame@10-0-0-1/events?code=sesame&sesame=="
		w, err := s.Put(t.Context(), "shop", Change{URL: url, Headers: headers("X-Key", "sesame")})
		if err != nil || w.URL != "http://ann:REDACTED@10-0-0-1/events?code=REDACTED&REDACTED" || strings.Contains(fmt.Sprint(w), "sesame") {
			t.Fatalf("%+v %v", w, err)
		}
		for _, c := range []Change{{URL: w.URL}, {URL: w.URL, Headers: w.Headers, Secret: w.Secret, PublicKey: w.PublicKey}} {
			if _, err := s.Put(t.Context(), "shop", c); err != nil || find(core.Latest(), "shop").GetUrl() != url {
				t.Errorf("%+v: %v", c, err)
			}
		}
		for want, c := range map[string]Change{
			"give the whole URL":    {URL: strings.Replace(w.URL, "events", "other", 1)},
			"X-Key again":           {URL: "http://10-0-0-2/"},
			"is new":                {URL: w.URL, Headers: headers("X-Other", rpc.Redacted)},
			"secret cannot be set":  {URL: w.URL, Secret: "whsec_sesame"},
			"no valid name":         {URL: w.URL, Headers: headers("X-Key: sesame\r\nX", "1")},
			"without line breaks":   {URL: w.URL, Headers: headers("X-Key", "sesame\r\nX-Other: 1")},
			"Webhook-Id cannot":     {URL: w.URL, Headers: headers("Webhook-Id", "sesame")},
			"webhook_id cannot":     {URL: w.URL, Headers: headers("webhook_id", "sesame")},
			"content-length cannot": {URL: w.URL, Headers: headers("content-length", "1")},
			"Host cannot":           {URL: w.URL, Headers: headers("Host", "example.com")},
			"named twice":           {URL: w.URL, Headers: headers("X-Key", "sesame", "x-key", "sesame")},
			"only one can be sent":  {URL: w.URL, Headers: headers("Authorization", "sesame")},
			"the limit is 4096":     {URL: w.URL, Headers: headers("X-Key", strings.Repeat("sesame", 1000))},
			"use 4 KiB to 4 MiB":    {URL: w.URL, MaxBodyBytes: new(uint32(100))},
		} {
			if _, err := s.Put(t.Context(), "shop", c); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "sesame") {
				t.Errorf("%v, want %q", err, want)
			}
		}
		core.happen("shop", 0, occupied("lobby"))
		until(t, "delivered", func() bool { return core.left("shop") == 0 })
		if d := shop.deliveries()[0]; d.header.Get("X-Key") != "sesame" || d.header.Get("Authorization") != "Basic YW5uOnNlc2FtZQ==" || d.verify(t, w.Secret) != nil {
			t.Errorf("%v", d.header)
		}
		if w, err = s.Put(t.Context(), "shop", Change{URL: "http://sesame@10-0-0-2/", Headers: []service.WebhookHeader{}}); err != nil || len(w.Headers) > 0 || w.URL != "http://REDACTED@10-0-0-2/" {
			t.Errorf("%+v %v", w, err)
		}
	})
}

func TestSettingsOfAnOlderCluster(t *testing.T) {
	s, err := newService(t, Config{Secret: tempfile.Write(t, "webhooks.secret", testSecret)}, newFakeCore())
	if err != nil {
		t.Fatal(err)
	}
	c := Change{URL: "https://example.com", Events: []string{"member.*", "message.held", "message.*"}, MaxBodyBytes: new(uint32(rpc.DefaultBodyBytes))}
	w, err := s.Put(t.Context(), "shop", c)
	if err != nil || strings.Join(w.Events, " ") != "member.joined member.left message.held message.published message.retracted message.purged" {
		t.Errorf("%+v %v", w, err)
	}
	if _, err := s.Put(t.Context(), "shop", Change{URL: c.URL, Events: []string{"messages.*"}}); err == nil || !strings.Contains(err.Error(), "unknown type") {
		t.Errorf("a pattern that matches nothing: %v", err)
	}
	if _, err := s.Put(t.Context(), "shop", Change{URL: c.URL, Events: []string{"room.configured"}}); err == nil || !strings.Contains(err.Error(), "the event room.configured needs level 3") {
		t.Errorf("an event of level 3: %v", err)
	}
	c.Headers = headers("X-Key", "1")
	if _, err := s.Put(t.Context(), "shop", c); err == nil || !strings.Contains(err.Error(), "needs level 3") {
		t.Errorf("headers: %v", err)
	}
}
