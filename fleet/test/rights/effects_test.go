package rights_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// readers returns the ways to read a room on both edges and in the admin API.
func (r *room) readers(name string) []func() response {
	all := []func() response{
		func() response {
			return r.send(staff, r.admin, request{operation: "GET /v1/rooms/" + name + "/history"})
		},
	}
	for _, e := range []edge{r.near, r.far} {
		all = append(all,
			func() response {
				return r.send(owner, e.api, request{operation: "GET /v1/rooms/" + name + "/messages"})
			},
			func() response {
				cn, _ := r.connect(owner, e)
				return cn.command(command("join", object{"room": name, "recent": 50}))
			})
	}
	return all
}

// awaitText waits until a text is "ok" or "hidden" for all readers. It leaves readers in the room, so both edges keep a tail.
func (r *room) awaitText(name, text, want string) {
	r.t.Helper()
	for _, read := range r.readers(name) {
		r.await(want, func() response { return read().showing(text) })
	}
}

func TestBackEndBansAndErasesInItsRooms(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	s := startSite(t)
	confined := backEnd
	confined.issuer = "app"
	r, unused, foreign := s.newRoom(t, "live"), &room{site: s, t: t, name: "app:live:unused"}, &room{site: s, t: t, name: "other:1"}
	user := "/v1/users/" + author.user()
	awaitPublish := func(r *room, c caller, want string) {
		t.Helper()
		for _, e := range []edge{s.near, s.far} {
			r.await(want, func() response {
				return r.send(c, e.api, request{postMessage, object{"text": marker + " of " + c.name}})
			})
		}
	}

	conns := []*conn{r.join(author, s.near), r.join(author, s.far)}
	r.do(confined, "POST "+user+"/ban", object{"duration_ms": 3600000})
	for _, cn := range conns {
		parse(http.StatusOK, cn.readUntil(`{"sanction":`)).showing(`"action":"ban"`).require(t, "ok")
		cn.command(command("join", nil)).require(t, "banned")
	}
	awaitPublish(r, author, "banned")
	awaitPublish(unused, author, "banned")
	awaitPublish(foreign, author, "ok")
	awaitPublish(r, reporter, "ok")

	r.do(confined, "DELETE "+user+"/ban", nil)
	awaitPublish(r, author, "ok")
	for _, cn := range conns {
		r.await("ok", func() response { return cn.command(command("join", nil)) })
	}

	text := marker + " of " + author.name
	r.awaitText(r.name, text, "ok")
	r.do(confined, "POST "+user+"/erase", object{"reason": "account deleted"})
	r.awaitText(r.name, text, "hidden")
	r.awaitText(r.name, marker+" of "+reporter.name, "ok")
	r.awaitText(foreign.name, text, "ok")
}

func TestPurgeClearsModerationFeed(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	s := startSite(t)
	for name, by := range map[string]caller{"moderator": moderator, "staff": staff} {
		for _, action := range []string{"purge", "ban"} {
			t.Run(name+"/"+action, func(t *testing.T) {
				r := s.newRoom(t, "live")
				const feed, reported, other = "mod:{room}", marker + " reported", "somebody else's"
				r.publish(author, reported)
				r.report()
				r.hold()
				r.publish(author, shadowedText)
				r.publish(reporter, other+" @ada @bob")
				for _, text := range []string{reported, heldText, shadowedText, other} {
					r.awaitText(feed, text, "ok")
				}
				r.moderate(by, object{"action": action, "user": author.user(), "purge": action == "ban"})
				r.awaitText(feed, marker, "hidden")
				r.awaitText(feed, other, "ok")
			})
		}
	}
}

func TestStaffChooseLocks(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	s := startSite(t)
	for name, lock := range map[string]func(r *room, names ...string) (string, bool){
		"command": func(r *room, names ...string) (string, bool) {
			out, err := s.CLI(r.t, 0).Try(r.t, "room", "settings", r.name, "--lock", strings.Join(names, ","))
			return out, err == nil
		},
		"admin API": func(r *room, names ...string) (string, bool) {
			res := r.send(staff, s.admin, request{patchSettings, object{"locked": append([]string{}, names...)}})
			return res.text, res.outcome == "ok"
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := s.newRoom(t, "live")
			r.join(moderator, s.near)
			check := func(locked ...string) {
				t.Helper()
				var got struct{ Settings struct{ Locked []string } }
				must(t, json.Unmarshal([]byte(r.do(moderator, getSettings, nil).text), &got))
				if !slices.Equal(slices.Sorted(slices.Values(got.Settings.Locked)), locked) {
					t.Fatalf("locked = %q, want %q", got.Settings.Locked, locked)
				}
				for setting, value := range (object{"writers": "everybody", "pinned": r.seq, "raid": true}) {
					want := "ok"
					if slices.Contains(locked, setting) {
						want = "forbidden"
					}
					for _, e := range []edge{s.near, s.far} {
						r.send(owner, e.api, request{patchSettings, object{setting: value}}).require(t, want)
					}
				}
			}
			r.do(staff, patchSettings, object{"writers": "moderators"})
			if out, ok := lock(r, "pinned", "writers"); !ok {
				t.Fatal(out)
			}
			check("pinned", "writers")
			if out, ok := lock(r, "wirters"); ok || !strings.Contains(out, "wirters") || !strings.Contains(out, "writers") {
				t.Errorf("want an error that names the typo and the right name, got: %s", out)
			}
			if res := r.send(backEnd, s.far.api, request{patchSettings, object{"locked": []string{}, "slow_mode_ms": 1000}}); res.outcome == "ok" {
				t.Errorf("a back end may set the locks: %s", res.text)
			}
			check("pinned", "writers")
			if out, ok := lock(r); !ok {
				t.Fatal(out)
			}
			check()
		})
	}
}
