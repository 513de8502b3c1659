package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/federation/webhook"
	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

const hookToken = "Bearer opensesame"

// A hookSite is a dev server, and a receiver in Express that wants hookToken.
type hookSite struct {
	*dev
	express *rig.Process
	address string // of Express
	api     *url.URL
}

func startHookSite(t *testing.T) *hookSite {
	t.Helper()
	s := &hookSite{address: rig.FreeAddress(t)}
	s.express = rig.NewProcess(t, "express", need.Program(t, "node"), "", filepath.Join(webDir, "express-receiver.mjs"))
	s.express.Env = []string{"PORT=" + rig.Port(s.address), "AUTHORIZATION=" + hookToken}
	s.express.Start(t)
	s.dev = startDev(t)
	s.operator.AwaitLevel(t, rpc.LevelWebhookHeaders)
	s.api = s.console(t)
	return s
}

// console returns the link to the console, whose fragment has a token for the admin API.
func (d *dev) console(t *testing.T) *url.URL {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(d.operator.Dir, "console.url"))
	if err != nil {
		t.Fatal(err)
	}
	link, err := url.Parse(strings.TrimSpace(string(text)))
	if err != nil {
		t.Fatal(err)
	}
	return link
}

// webhook repeats "barrage webhook" until it succeeds.
func (s *hookSite) webhook(t *testing.T, args ...string) (out string) {
	t.Helper()
	await.Success(t, "barrage webhook "+args[0], func() (err error) {
		if out, err = s.operator.TryLocal(t, slices.Concat([]string{"webhook"}, args, []string{"--api", s.api.String()})...); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	return out
}

// add returns when the receiver of the new webhook responds.
func (s *hookSite) add(t *testing.T, name, url string, flags ...string) {
	t.Helper()
	s.webhook(t, append([]string{"set", name, url, "--headers-file", tempfile.Write(t, "headers", "Authorization: "+hookToken+"\n")}, flags...)...)
	s.webhook(t, "test", name)
}

func (s *hookSite) admin(t *testing.T, method, path, body string) string {
	t.Helper()
	a, err := rig.Send(t.Context(), method, "http://"+s.api.Host+path, body, "Authorization", "Bearer "+strings.TrimPrefix(s.api.Fragment, "token="))
	if err != nil || a.Status != http.StatusOK {
		t.Fatalf("%s %s: %d %s %v", method, path, a.Status, a.Body, err)
	}
	return a.Body
}

// events returns what Express has received for a webhook, without tests.
func (s *hookSite) events(t *testing.T, name string) (events []webhook.Event) {
	t.Helper()
	for line := range strings.Lines(s.express.Output(t)) {
		var e struct {
			webhook.Event
			Webhook string
		}
		if json.Unmarshal([]byte(line), &e) == nil && e.Webhook == name && e.Type != "webhook.test" {
			events = append(events, e.Event)
		}
	}
	return events
}

// startNginx starts a proxy for HTTP and WebSocket with the default limits, and returns its address.
// directives change those limits.
func startNginx(t *testing.T, to string, directives ...string) string {
	t.Helper()
	address := rig.FreeAddress(t)
	runNginx(t, fmt.Sprintf(`map $http_upgrade $connection_header { default upgrade; '' close; }
  server { listen %s; location / {
    proxy_pass http://%s; %s
    proxy_http_version 1.1; proxy_set_header Host $http_host; proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $connection_header;
  } }`, address, to, strings.Join(directives, " ")))
	return address
}

// runNginx starts nginx with these directives in its http block.
func runNginx(t *testing.T, directives string) {
	t.Helper()
	conf := tempfile.Write(t, "nginx.conf", `daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
http {
  access_log off;
  client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
  `+directives+"\n}")
	rig.NewProcess(t, "nginx", need.Program(t, "nginx"), "", "-p", filepath.Dir(conf), "-c", conf, "-e", "stderr").Start(t)
}

// TestWebhooksPassExpressAndNginx lets events pile up, so that the requests are as large as
// they can be. Express takes 100 KB, and nginx 1 MiB.
func TestWebhooksPassExpressAndNginx(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	s := startHookSite(t)
	nginx := startNginx(t, s.address)
	s.operator.Run(t, "room", "policy", "set", tempfile.Write(t, "policies.yaml", `policies:
  - {pattern: "*", moderators: [ann], message_bytes: 32768, publish_rate: 100000, publish_burst: 100000, user_rate: 100000, user_burst: 100000}
`))
	hooks := []struct {
		name, url      string
		refused, skips bool // whether a request gets 413, and the largest message is skipped
	}{
		{"defaults", "http://" + nginx + "/default/", false, true},
		{"express", "http://" + s.address + "/default/", true, true},
		{"nginx", "http://" + nginx + "/large/", true, false},
	}
	for _, h := range hooks {
		flags := []string{"--events", "message.*", "--off", "maintenance"}
		if h.refused {
			flags = append(flags, "--max-body-bytes", "4MiB")
		}
		s.add(t, h.name, h.url+h.name, flags...)
	}
	s.add(t, "last", hooks[0].url+"last", "--rooms", "none")
	s.webhook(t, "replay", "last", "1ms") // it waits until all shards have this webhook, and thus the others
	await.True(t, "the edge has the policy", func() bool {
		v := s.enter(t, 0, "ann", "policy-check")
		defer v.leave()
		return v.roleNow() == "moderator"
	})
	texts := slices.Concat(
		slices.Repeat([]string{strings.Repeat("\x01", 4000)}, 64), // six bytes each in JSON
		slices.Repeat([]string{strings.Repeat("弹幕", 150)}, 200),
		[]string{strings.Repeat("\x02", 32000), "afterwards"},
	)
	ann := s.enter(t, 0, "ann", "live")
	for _, text := range texts {
		if _, err := ann.room.Publish(t.Context(), client.Message{Text: text}); err != nil {
			t.Fatal(err)
		}
	}
	for _, h := range hooks {
		if got := s.events(t, h.name); len(got) > 0 {
			t.Fatalf("%s got %d events while it was off", h.name, len(got))
		}
		s.webhook(t, "set", h.name)
	}
	for _, h := range hooks {
		var got []webhook.Event
		await.True(t, h.name+" gets the last message", func() bool {
			got = s.events(t, h.name)
			return len(got) > 0 && got[len(got)-1].Seq == uint64(len(texts))
		})
		seen := map[string]bool{}
		got = slices.DeleteFunc(got, func(e webhook.Event) bool { again := seen[e.ID]; seen[e.ID] = true; return again })
		if len(got) != len(texts) {
			t.Fatalf("%s got %d of %d events", h.name, len(got), len(texts))
		}
		for i, e := range got {
			var m struct{ Text string }
			if h.skips && i == len(texts)-2 {
				if e.Type != rpc.EventLost || e.Reason != rpc.LostTooLarge || e.Room != "live" || e.Seq != uint64(i+1) {
					t.Errorf("%s got %.300v for the largest message", h.name, e)
				}
				await.True(t, "the status names it", func() bool { return strings.Contains(s.webhook(t, "show", h.name), e.EventID) })
			} else if err := json.Unmarshal(e.Message, &m); err != nil || m.Text != texts[i] || e.Seq != uint64(i+1) {
				t.Fatalf("%s: event %d is %s %d: %v", h.name, i+1, e.Type, e.Seq, err)
			}
		}
		if attempts := s.webhook(t, "deliveries", h.name); strings.Contains(attempts, "answered 413") != h.refused {
			t.Errorf("%s:\n%s", h.name, attempts)
		}
	}
}

func TestWebhookShowsNoSecrets(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	s := startHookSite(t)
	s.add(t, "shop", "http://"+s.address+"/default/shop?code=opensesame")
	shown := s.webhook(t, "set", "down", "http://shop:opensesame@"+rig.FreeAddress(t)+"/?opensesame")
	shown += s.admin(t, "PUT", "/v1/webhooks/shop", s.admin(t, "GET", "/v1/webhooks/shop", ""))
	s.webhook(t, "test", "shop") // it still has its header
	shown += s.admin(t, "POST", "/v1/webhooks/down/test", "")
	for _, path := range []string{"/webhooks", "/webhooks/shop", "/webhooks/down", "/webhooks/down/deliveries", "/audit"} {
		shown += s.admin(t, "GET", "/v1"+path, "")
	}
	for _, format := range []string{"text", "json"} {
		shown += s.webhook(t, "list", "-o", format) + s.webhook(t, "show", "shop", "-o", format)
		shown += s.operator.Run(t, "core", "status", "-o", format) + s.operator.Run(t, "room", "audit", "-o", format)
	}
	for line := range strings.Lines(shown + s.Output(t)) {
		if strings.Contains(line, "opensesame") {
			t.Errorf("a secret is shown: %s", line)
		}
	}
	if out := s.webhook(t, "set", "shop") + s.webhook(t, "list", "-o", "json"); strings.Contains(out, "whsec_") {
		t.Errorf("the signing key is shown: %s", out)
	}
}
