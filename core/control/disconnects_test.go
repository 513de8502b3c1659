package control_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func disconnect(user string, change ...func(*rpc.DisconnectUser)) *rpc.ControlCommand {
	d := &rpc.DisconnectUser{User: user}
	for _, f := range change {
		f(d)
	}
	return &rpc.ControlCommand{Actor: "edge", Op: &rpc.ControlCommand_DisconnectUser{DisconnectUser: d}}
}

func revoke(d *rpc.DisconnectUser) { d.Revoke = true }

// users returns the users of the disconnects after a version, with a star if tokens are revoked.
func users(c *control.Control, version uint64) string {
	var out []string
	for _, d := range c.Disconnects(version, 100) {
		name := d.User
		if d.BeforeMs != 0 {
			name += "*"
		}
		out = append(out, name)
	}
	return strings.Join(out, " ")
}

func TestDisconnectsAreKeptAndForgotten(t *testing.T) {
	r := level2(t)
	now := time.Hour.Milliseconds()
	before := r.State()
	e := r.must(t, now, disconnect("ann"), disconnect("bob", revoke), disconnect("cy"), disconnect("ann"), disconnect("bob"))
	if got := codes(e); got != "ok ok ok ok ok" {
		t.Fatal(got)
	}
	if e.Changed || r.State().Version != before.Version {
		t.Error("a disconnect changed the state that edges receive")
	}
	if all, newer := users(r.Control, 0), users(r.Control, 4); all != "cy ann bob*" || newer != "bob*" {
		t.Errorf("there are %q, and %q after version 4", all, newer)
	}
	loaded := control.New()
	if err := loaded.Load(&r.store); err != nil || users(loaded, 0) != "cy ann bob*" || loaded.LastDisconnect() != 5 || loaded.Check() != nil {
		t.Errorf("loaded: %v, %q, version %d, %v", err, users(loaded, 0), loaded.LastDisconnect(), loaded.Check())
	}
	if due := r.Due(); due > now+2*rpc.DisconnectFor.Milliseconds()+1 {
		t.Errorf("the next tick is due at %d, now is %d", due, now)
	}
	r.must(t, now+rpc.DisconnectFor.Milliseconds(), tick())
	if got := users(r.Control, 0); got != "cy ann bob*" {
		t.Errorf("after a minute there are %q", got)
	}
	r.must(t, now+3*rpc.DisconnectFor.Milliseconds(), tick())
	if got := users(r.Control, 0); got != "bob*" {
		t.Errorf("a while later there are %q", got)
	}
	r.must(t, now+rpc.RevokeFor.Milliseconds(), tick())
	if got := users(r.Control, 0); got != "bob*" {
		t.Errorf("after a day there are %q", got)
	}
	r.must(t, now+rpc.RevokeFor.Milliseconds()+2*time.Minute.Milliseconds(), tick())
	if got := users(r.Control, 0); got != "" || r.Due() != 0 {
		t.Errorf("later there are %q, and a tick is due at %d", got, r.Due())
	}
	if err := loaded.Load(&r.store); err != nil || users(loaded, 0) != "" || loaded.LastDisconnect() != 5 {
		t.Errorf("loaded: %v, %q, version %d", err, users(loaded, 0), loaded.LastDisconnect())
	}
}

func TestTokenRevocation(t *testing.T) {
	const now = 10_000_000
	for name, c := range map[string]struct {
		change func(*rpc.DisconnectUser)
		want   int64
		says   string
	}{
		"all until now":      {func(*rpc.DisconnectUser) {}, now, ""},
		"less the leeway":    {func(d *rpc.DisconnectUser) { d.LeewayMs = 30_000 }, now - 30_000, ""},
		"by another clock":   {func(d *rpc.DisconnectUser) { d.BeforeMs, d.LeewayMs = now+1000, 30_000 }, now + 1000, ""},
		"in the future":      {func(d *rpc.DisconnectUser) { d.BeforeMs = now + 300_001 }, 0, "check the clock of your server"},
		"in the past":        {func(d *rpc.DisconnectUser) { d.BeforeMs = -1 }, 0, "milliseconds since 1970"},
		"too much leeway":    {func(d *rpc.DisconnectUser) { d.LeewayMs = 300_001 }, 0, "at most 5m0s"},
		"nothing to revoke":  {func(d *rpc.DisconnectUser) { d.Revoke, d.BeforeMs = false, now }, 0, "set revoke too"},
		"no user":            {func(d *rpc.DisconnectUser) { d.User = "" }, 0, "not a user id"},
		"a reason too large": {func(d *rpc.DisconnectUser) { d.Reason = strings.Repeat("r", 257) }, 0, "at most 256 bytes"},
	} {
		t.Run(name, func(t *testing.T) {
			r := level2(t)
			res := r.must(t, now, disconnect("bob", revoke, c.change)).Results[0]
			got := int64(0)
			if all := r.Disconnects(0, 1); len(all) > 0 {
				got = all[0].BeforeMs
			}
			if got != c.want || (res.Code == 0) != (c.says == "") || !strings.Contains(res.Message, c.says) {
				t.Errorf("tokens before %d are refused, and the answer is %v; want %d, %q", got, res, c.want, c.says)
			}
		})
	}
	r := level2(t)
	r.must(t, now, disconnect("bob", revoke))
	r.must(t, now, disconnect("bob", revoke, func(d *rpc.DisconnectUser) { d.BeforeMs = 5 }))
	if got := r.Disconnects(0, 1)[0].BeforeMs; got != now {
		t.Errorf("an earlier time replaced the later one: %d", got)
	}
}

func TestDisconnectsAreBounded(t *testing.T) {
	r := level2(t)
	// The users are added in sorted order, because the store of the tests is slow for any other.
	fill := func(n int, prefix string, change ...func(*rpc.DisconnectUser)) (last string) {
		commands := make([]*rpc.ControlCommand, n)
		for i := range commands {
			commands[i] = disconnect(fmt.Sprintf("%s%05d", prefix, i), change...)
		}
		e := r.must(t, 1000, commands...)
		return e.Results[n-1].Message
	}
	if says := fill(control.MaxRevoked, "r", revoke); says != "" {
		t.Fatal(says)
	}
	if says := fill(1, "one-more", revoke); !strings.Contains(says, "change the key that signs tokens") {
		t.Errorf("one more is answered with %q", says)
	}
	if says := fill(1, "r", revoke); says != "" {
		t.Errorf("a user who is there already: %q", says)
	}
	if says := fill(control.MaxDisconnected, "s"); says != "" {
		t.Errorf("disconnects have a limit of their own: %q", says)
	}
	if says := fill(1, "another"); !strings.Contains(says, "try again in a minute") {
		t.Errorf("one more is answered with %q", says)
	}
	if n := len(r.Disconnects(0, 1000)); n != 1000 {
		t.Errorf("a piece has %d entries", n)
	}
}

func TestDisconnectsAreAuditedOnlyForOperators(t *testing.T) {
	r := level2(t)
	before := len(r.Audit(0, 0))
	r.must(t, 1000, disconnect("ann"), disconnect("bob", revoke, func(d *rpc.DisconnectUser) { d.Audit, d.Reason = true, "stolen" }))
	added := r.Audit(0, 0)[before:]
	if len(added) != 1 || added[0].Action != "disconnect_user" || added[0].Detail != "bob, tokens revoked: stolen" {
		t.Errorf("the audit log has %v", added)
	}
}

func TestDisconnectsNeedTheirLevel(t *testing.T) {
	r := newReplica()
	res := r.must(t, 1000, initCluster(), disconnect("bob")).Results[1]
	if !strings.Contains(res.Message, "upgrade all core nodes") || len(r.Disconnects(0, 1)) > 0 {
		t.Errorf("%v", res)
	}
}
