package frozen

import (
	"fmt"
	"path/filepath"
)

// The rooms that all frozen releases have.
var (
	chats  = []string{"live:1", "live:2", "live:3", "live:moved", "live:tail"}
	tracks = []string{"video:moved", "video:tail"}
)

// heldText stays in the review queue of every chat.
const heldText = "see https://waiting.test/page"

// populate writes what the node has in its store: it is restarted afterwards.
func populate(c client, operatorDir string) {
	c.run("room policy set testdata/input/policies-before-move.yaml")
	c.run("filter push testdata/input/words.list --key", filepath.Join(operatorDir, "filter.key"))
	c.run("webhook set shop --off maintenance --rooms live:* --events message.*", c.edge+"/hook")
	c.run("event set quiz --start 20:00 --end 21:30 --days mon-fri --timezone UTC --size 30000")
	c.run("room ban live:* troll --reason everywhere")
	for _, room := range chats[:len(chats)-1] {
		populateChat(c, room)
	}
	populateTrack(c, "video:moved")
	for i := range 5 {
		c.publish("trimmed", fmt.Sprint("message ", i+1))
	}
	c.member("gone").publish("trimmed", "erase me")
	c.run("room erase gone")

	c.run("placement split 1")
	c.run("placement add archive --home local --survive zone --voters all")
	c.run("room policy set testdata/input/policies.yaml")
	c.run("placement show archive --wait")
}

// populateLevel4 adds the features of 0.4.0 to the store.
func populateLevel4(c client) {
	c.as("--room *=owner --user host").publish("staff:1", "a moderator cannot remove this")
	c.member("ann").publish("staff:1", "but this")
	c.run("room settings staff:1 --slow 3s") // which locks it
	c.run("placement add staff --home local --survive zone --voters all --rooms staff:*")
	c.run("placement show staff --wait")

	c.run("room settings video:moved --duration 24m")
	c.run("room retract trimmed 1") // it has left the history
	c.send("POST /v1/users/spammer/ban", `{"reason": "by the back end"}`)
	populateDeleted(c, "deleted:stored")
}

// populateLevel5 adds the features of 0.5.0 to the store.
func populateLevel5(c client) {
	populateModerated(c, "moderated:stored")
	populateCleared(c, "cleared:stored")

	// The shards store the event user.erased for the webhook.
	c.run("webhook set accounts --off maintenance --events user.erased,room.cleared", c.edge+"/hook")
	c.member("leaver").publish("farewell", "erase me too")
	c.send("POST /v1/users/leaver/erase", `{"reason": "account deleted"}`)

	// Control keeps the key number of a removed webhook.
	c.run("webhook set retired --off maintenance", c.edge+"/hook")
	c.run("webhook remove retired")

	c.send("POST /v1/users/spammer/ban", `{"duration_ms": 3600000, "keep_longer": true}`)
	c.send("POST /v1/users/visitor/ban", `{"duration_ms": 3600000, "reason": "a short ban in all rooms"}`)
}

// populateModerated writes a reply, a mute that purges, and a shorter mute that keeps the longer one.
func populateModerated(c client, room string) {
	path := "/v1/rooms/" + room
	question := c.member("ann").publish(room, "who won?")
	c.member("bob").send("POST "+path+"/messages", fmt.Sprintf(`{"text": "we did", "reply_to": %d}`, question))

	c.member("max").publish(room, "purge me")
	c.send("POST "+path+"/moderation", `{"action": "mute", "user": "max", "duration_ms": 43200000, "purge": true}`)
	c.send("POST "+path+"/moderation", `{"action": "mute", "user": "max", "duration_ms": 60000, "keep_longer": true}`)
}

// populateCleared clears a room that has a message, a ban and a setting.
func populateCleared(c client, room string) {
	c.publish(room, "before the clear")
	c.run("room ban " + room + " eve")
	c.send("PATCH /v1/rooms/"+room+"/settings", `{"words": ["spoiler"]}`)

	c.run("room clear " + room + " --reason raid")
	c.publish(room, "after the clear")
}

func populateDeleted(c client, room string) {
	c.publish(room, "before the deletion")
	c.run("room delete " + room + " --yes --reason removed")
	c.publish(room, "after the deletion")
}

// populateTail writes what the node must replay from its log: it is killed afterwards.
func populateTail(c client) {
	populateChat(c, "live:tail")
	populateTrack(c, "video:tail")
	populateDeleted(c, "deleted:tail")
	populateModerated(c, "moderated:tail")
	populateCleared(c, "cleared:tail")
}

func populateChat(c client, room string) {
	ann, path := c.member("ann"), "/v1/rooms/"+room
	pinned := ann.publish(room, "welcome to "+room+" 🎉")
	c.send("POST "+path+"/messages", `{"kind": "paid", "text": "go!", "data": "AAEC/w==", "as": "sue", "name": "Sue", "key": "order-1"}`)
	c.run(fmt.Sprintf("room retract %s %d --reason mistake", room, ann.publish(room, "wrong chat")))
	c.member("eve").publish(room, "buy coins")
	c.run("room ban " + room + " eve --purge --reason spam")
	c.run("room mute " + room + " max --for 12h --reason shouting")

	for _, action := range []string{"approve", "deny"} {
		ann.publishFails(room, "see https://"+action+".test/page", "held")
		c.decideOldest(room, action)
	}
	ann.publishFails(room, heldText, "held")
	reported := c.member("bob").publish(room, "this is boring")
	ann.send("POST "+path+"/moderation", fmt.Sprintf(`{"action": "report", "seq": %d, "reason": "rude"}`, reported))

	c.send("PATCH "+path+"/settings", fmt.Sprintf(`{"writers": "tags", "tags": ["subscriber"], "moderators": ["mo"], "pinned": %d,
		"slow_mode_ms": 2000, "words": ["spoiler"], "spam": [{"rule": "capitals", "action": "mask"}], "data": "e30="}`, pinned))
}

func populateTrack(c client, track string) {
	c.importComments(track)
	c.run("room retract " + track + " 3")
}

// queries returns the commands and requests whose responses are frozen with the data.
func queries() []string {
	all := []string{
		"room list", "room policy show", "room audit", "room sanctions live:*", "room history trimmed",
		"placement list", "filter status", "webhook list", "event list",
		"room policy history", "room policy diff", "room sanctions *",
		"room history deleted:stored", "room history deleted:tail", "room history staff:1",
		"room settings staff:1", "room settings video:moved",
	}
	for _, room := range chats {
		all = append(all, "room audit --room "+room)
		for _, part := range []string{"messages", "settings", "sanctions", "review", "review?state=decided"} {
			all = append(all, "GET /v1/rooms/"+room+"/"+part)
		}
	}
	for _, room := range []string{"moderated:stored", "moderated:tail", "cleared:stored", "cleared:tail", "farewell"} {
		all = append(all, "room history "+room, "room audit --room "+room)
		for _, part := range []string{"messages", "settings", "sanctions"} {
			all = append(all, "GET /v1/rooms/"+room+"/"+part)
		}
	}
	for _, track := range tracks {
		all = append(all, "GET /v1/rooms/"+track+"/messages", "GET /v1/tracks/"+track+"/comments", "GET /v1/tracks/"+track+"/counts")
	}
	return all
}
