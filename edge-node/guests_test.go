package edgenode

import (
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A client without a token keeps its user after it reconnects, also on another edge. So a
// retry with the same key does not create a second message.
func TestGuestKeepsIdentityOnReconnect(t *testing.T) {
	core := startCore(t)
	here, there := startEdge(t, core), startEdge(t, core, func(c *Config) { c.Name = "edge-2" })
	for format, token := range map[string]string{"ws-json": "", "tcp": "anonymous:🎉"} {
		arrive := func(e *Edge, resume string) (*peer, *wire.Connected) {
			c := dial(t, e, format)
			f := connect(token)
			f.GetConnect().Resume = resume
			connected := c.call(f).GetConnected()
			if !strings.HasPrefix(connected.GetUser(), "guest-") {
				t.Fatalf("%s: connected %v", format, connected)
			}
			return c, connected
		}
		c, first := arrive(here, "")
		if f := c.call(publish("lobby", format, "once")); f.GetPublished() == nil {
			t.Fatalf("%s: %v", format, f)
		}
		if f := c.call(refresh(token)); f.GetRefreshed() == nil {
			t.Errorf("%s: refresh: %v", format, f)
		}
		_ = c.conn.Close()
		back, again := arrive(there, first.GetResume())
		if again.GetUser() != first.GetUser() {
			t.Errorf("%s: %s came back as %s", format, first.GetUser(), again.GetUser())
		}
		if f := back.call(publish("lobby", format, "once")); !f.GetPublished().GetDuplicate() {
			t.Errorf("%s: retry: %v", format, f)
		}
		for _, resume := range []string{"", "x", "x/olga", "x/guest-", "x/guest-12345678901", strings.ToUpper(first.GetResume())} {
			if _, other := arrive(here, resume); other.GetUser() == first.GetUser() || other.GetUser() == "olga" {
				t.Errorf("%s: resume %q gives user %s", format, resume, other.GetUser())
			}
		}
	}
	if n := len(core.Texts("lobby")); n != 2 {
		t.Errorf("%d messages, want 2", n)
	}
}

func TestResumeIsNotAuthToken(t *testing.T) {
	sign, trust := signer(t)
	e := startEdge(t, startCore(t), trust)
	c := dial(t, e, "tcp")
	if resume := c.call(connect(sign("ann", time.Hour))).GetConnected().GetResume(); strings.Contains(resume, "ann") {
		t.Errorf("resume %q", resume)
	}
	other := dial(t, e, "tcp")
	f := connect("")
	f.GetConnect().Resume = "x/guest-12345678"
	other.send(f)
	other.closedWith(protocol.CloseUnauthenticated)
}

// The Go SDK sends the resume value that it was given.
func TestSDKKeepsGuest(t *testing.T) {
	skipIfShort(t, "waits for timers")
	core := startCore(t)
	one, two := startEdge(t, core), startEdge(t, core, func(c *Config) { c.Name = "edge-2" })
	c := sdk(t, "", "tcp", nil, one, two)
	first := c.Session()
	from, to := one, two
	if first.Edge == "edge-2" {
		from, to = two, one
	}
	from.Drain(t.Context())
	promptly(t, "the client has moved", func() bool {
		now := c.Session().Edge // empty while the client reconnects
		return to.Sessions() == 1 && now != "" && now != first.Edge
	})
	if user := c.Session().User; user != first.User || !strings.HasPrefix(user, "guest-") {
		t.Errorf("%q came back as %q", first.User, user)
	}
}
