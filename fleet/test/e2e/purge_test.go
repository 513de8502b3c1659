package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
)

// A ban retracts the user's messages. Clients that join, resume or read later get none of them, in any
// region.
func testPurge(t *testing.T, d *dev) {
	s := seed(t)
	secret := fmt.Sprintf("spam-%x", rand.New(rand.NewPCG(s, 4)).Uint64())
	const room = "arcade"
	eve, mia, bob := d.enter(t, 0, "eve", room), d.enter(t, 1, "mia", room), d.enter(t, 2, "bob", room)
	eve.post(t, secret)
	bob.post(t, "who is that?")
	clicked := eve.post(t, "again "+secret)
	mia.hears(t, clicked)
	bob.hears(t, clicked) // if his edge were behind the purge, he would get tombstones instead
	ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
	defer cancel()
	done, err := mia.conn.Moderate(ctx, room, client.Moderation{Action: protocol.Ban, User: "eve", Seq: clicked, Reason: "enough", Purge: true})
	if err != nil || done.Seq != 4 {
		t.Fatalf("banned: %+v, %v", done, err)
	}
	eve.until(t, "its ban", func() bool { return codeOf(eve.lost) == protocol.Banned })
	bob.same(t, 4, "1 eve: "+secret, "2 bob: who is that?", "3 eve: again "+secret, "4 mia: enough (retracts 3)")
	bob.until(t, "whose messages are gone", func() bool { return bob.got[3].Purge == "eve" })

	wantText(t, d.operator.Run(t, "room", "purge", room, "bob", "--reason", "on request"), "everything that bob wrote in arcade was retracted by message 5")
	last := bob.post(t, "the end")
	reported := "5 " + bob.sender(t, 5) + ": on request (retracts 5)"
	after := []string{"1 eve: retracted", "2 bob: retracted", "3 eve: retracted", "4 mia: enough (retracts 3)", reported, "6 bob: the end"}
	epoch := bob.room.Position().Epoch
	for region := range d.pages {
		first := d.enter(t, region, "first", room, client.JoinOptions{Recent: 100})
		first.hears(t, last) // now this region has the second purge too
		first.leave()
		for name, o := range map[string]client.JoinOptions{
			"late":  {Recent: 100},
			"again": {Since: &client.Position{Epoch: epoch, Seq: 0}},
		} {
			v := d.enter(t, region, name, room, o)
			v.same(t, last, after...)
			v.reads(t, last, after...)
			if v.bytes.contains(secret) || !v.bytes.contains("the end") {
				t.Errorf("%s at %s received the purged text", name, v.endpoint)
			}
			v.leave()
		}
	}
	if out := d.operator.Run(t, "room", "history", room); strings.Contains(out, secret) {
		t.Errorf("an operator still reads it:\n%s", out)
	}
	wantText(t, d.operator.Run(t, "room", "audit", "--room", room), "purge", "user eve", "on request")
}

// sender returns the sender of a message that the viewer has.
func (v *viewer) sender(t *testing.T, seq uint64) string {
	t.Helper()
	v.hears(t, seq)
	v.mu.Lock()
	defer v.mu.Unlock()
	i := slices.IndexFunc(v.got, func(m client.Message) bool { return m.Seq == seq })
	if i < 0 {
		t.Fatalf("%s does not have message %d", v.name, seq)
	}
	return v.got[i].Sender
}
