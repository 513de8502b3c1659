package chat

import (
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client/clienttest"
	"github.com/barrage-im/barrage/protocol/wire"
)

var untilRE = regexp.MustCompile(`until \d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(Z|[+-]\d\d:\d\d)`)

func (c *console) wantEnd(t *testing.T, lines ...string) {
	t.Helper()
	got := untilRE.ReplaceAllString(c.screen(), "until then")
	if want := strings.Join(lines, "\n") + "\n"; !strings.HasSuffix(got, want) {
		t.Fatalf("the screen shows\n%s\nwant at its end\n%s", got, want)
	}
}

func TestModerating(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		s.Role = func(user, _ string) string {
			if user == "mia" {
				return protocol.RoleModerator
			}
			return protocol.RoleMember
		}
		mia, bob := start(t.Context(), s, options{Name: "mia"}), start(t.Context(), s, options{Name: "bob"})
		defer mia.keys.Close()
		defer bob.keys.Close()
		bob.enter("something rude")
		mia.wantEnd(t, "#1  bob: something rude")
		mia.enter("/retract #1 be kind")
		bob.wantEnd(t, "›bob: something rude", "— message 1 was retracted by mia: be kind")
		s.Append("lobby", &wire.Message{Gone: protocol.GoneWithheld})
		s.Append("lobby", &wire.Message{Sender: "eve", Text: "coins", Shadow: true})
		synctest.Wait()
		bob.enter("/history 4")
		bob.wantEnd(t, "— the last 4 messages of lobby", "›bob: [retracted]", "— message 1 was retracted by mia: be kind",
			" eve: coins [only its sender and moderators see this]", "— now")
		mia.enter("/mute bob 10m that is enough")
		mia.wantEnd(t, "— bob is muted until then")
		bob.wantEnd(t, "— you are muted in this room until then: that is enough")
		bob.enter("hello?")
		bob.wantEnd(t, `— not sent, you are under a sanction: that is enough: "hello?"`)
		mia.enter("/mute bob 7d again")
		bob.wantEnd(t, "— you are muted in this room until then: again")
		mia.enter("/unmute bob")
		bob.wantEnd(t, "— you are no longer muted")
		mia.enter("/slow 5s")
		mia.wantEnd(t, "— bob is no longer muted", "— each user may send one message every 5s")
		mia.enter("/slow off")
		s.Append("mod:lobby", &wire.Message{Sender: "bob", Kind: protocol.KindHeld, Text: "odd but fine"})
		synctest.Wait()
		mia.enter("/room mod:lobby")
		mia.enter("/approve 1")
		mia.wantEnd(t, "#1  bob: odd but fine", "— published in lobby")
		bob.wantEnd(t, "›bob: odd but fine")
		mia.enter("/purge bob spam")
		bob.wantEnd(t, "— all messages of bob were retracted by mia: spam")
		mia.enter("/ban bob bye")
		bob.wantEnd(t, "— you are no longer in the room: banned: you are banned from this room: bye")
		mia.enter("/unban bob")
		mia.wantEnd(t, "— bob is banned", "— bob is no longer banned")
		for line, want := range map[string]string{
			"/retract":      "— add the number of a message: /retract 42",
			"/approve none": "— add the number of a message: /approve 42",
			"/slow down":    "— add the interval between messages: /slow 5s, or /slow off",
			"/ban":          "— add a user: /ban USER",
		} {
			mia.enter(line)
			mia.wantEnd(t, want)
		}
		for _, typo := range []string{"2w", "10min", "10", "0s", "-5m"} {
			mia.enter("/ban bob " + typo + " spam")
			mia.wantEnd(t, `— "`+typo+`" is not a duration: use one such as 30s, 10m, 2h or 14d. For a ban without an end, begin the reason with a word`)
		}

		mia.enter("/room lobby")
		s.Append("lobby", &wire.Message{Sender: "u17", Name: "Eve", Text: "coins"})
		synctest.Wait()
		mia.enter("/mute Eve")
		mia.wantEnd(t, "— Eve is muted", "— warning: Eve is a display name, and commands need the user id, which is u17")
		mia.enter("/mute u17")
		mia.wantEnd(t, "— u17 is muted")

		bob.enter("/room lobby")
		bob.enter("/mute mia")
		bob.wantEnd(t, "— you do not moderate this room")
		mia.finish(t)
		bob.finish(t)
	})
}
