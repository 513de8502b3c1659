package e2e

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A streamingSite is a cluster of three regions with an edge in two of them. Its tokens without an issuer reach every room,
// and those of the issuer shop only what begins with shop:.
type streamingSite struct {
	*rig.Cluster
	api string // the server API of the first edge
}

func startStreamingSite(t *testing.T) *streamingSite {
	t.Helper()
	s := &streamingSite{Cluster: rig.StartCluster(t, rig.ClusterOptions{Regions: []string{"eu", "us", "ap"}, Shards: 2, NoEdges: true}), api: rig.FreeAddress(t)}
	keys := t.TempDir()
	s.CLI(t, 0).RunLocal(t, "filter", "key", "--out", keys)
	config := tempfile.Write(t, "edge.yaml", fmt.Sprintf("auth:\n  issuers:\n    - {issuer: shop, prefix: 'shop:', keys: [%q]}\n", "EdDSA:"+s.PublicKeyFile))
	for _, region := range []string{"us", "ap"} {
		s.AddEdge(t, "--region", region, "--config", config, "--filter-keys", filepath.Join(keys, "filter.pub"))
	}
	s.Edges[0].Args = append(s.Edges[0].Args, "--listen-api", s.api)
	rig.Launch(t, s.Edges...)
	s.CLI(t, 0).Run(t, "filter", "push", tempfile.Write(t, "words.txt", "%list 1\nzounds\taction=hold\ngadzooks\taction=block\n"), "--key", filepath.Join(keys, "filter.key"))
	s.SetPolicies(t, &rpc.Policy{
		Pattern: "*", Verbs: rpc.Verbs, UserRate: 1000, UserBurst: 1000, ReservedKinds: []string{"paid"}, RetractOwn: true, PresenceEvents: true,
	})
	for edge := range s.Edges {
		s.person(t, edge, "probe", token.Claims{}).until(`join {room: "probe"}`, `leave {room: "probe"}`, "retract_own")
	}
	return s
}

// A person has a connection, and writes its frames in protobuf's text format.
type person struct {
	*caller
	name   string
	pushes []*wire.ServerFrame
}

func (s *streamingSite) person(t *testing.T, edge int, user string, claims token.Claims) *person {
	t.Helper()
	c, f := dialCaller(t, s.Endpoints[2*edge], tokenFrame(s.Sign(t, user, claims)))
	if f.GetConnected() == nil {
		t.Fatalf("%s is not connected: %v", user, f)
	}
	return &person{caller: c, name: user}
}

func withRole(role string) token.Claims {
	return token.Claims{Rooms: []token.Grant{{Pattern: "*", Role: role}}}
}

func (p *person) begin(format string, args ...any) uint64 {
	p.t.Helper()
	f := &wire.ClientFrame{}
	if err := prototext.Unmarshal(fmt.Appendf(nil, format, args...), f); err != nil {
		p.t.Fatal(err)
	}
	if m := f.GetPublish(); m != nil && m.Key == "" {
		m.Key = fmt.Sprintf("%p-%d", p, p.id)
	}
	return p.send(f)
}

func (p *person) finish(id uint64) *wire.ServerFrame {
	for {
		if f := p.read(); f.GetId() != id {
			p.pushes = append(p.pushes, f)
		} else {
			return f
		}
	}
}

// does sends a command, and checks the code of its response. It repeats a publish after settings_changed, as the SDKs do.
func (p *person) does(want protocol.Code, format string, args ...any) *wire.ServerFrame {
	p.t.Helper()
	for range 100 {
		f := p.finish(p.begin(format, args...))
		if code := protocol.Code(f.GetError().GetCode()); code == want {
			return f
		} else if code != protocol.SettingsChanged {
			p.t.Fatalf("%s: %s: got %v, want %s", p.name, fmt.Sprintf(format, args...), f, want)
		}
	}
	p.t.Fatalf("%s: the edge does not learn the settings", p.name)
	return nil
}

// until repeats a command and its undoing until the response has a text.
func (p *person) until(command, undo, text string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), rig.Timeout)
	defer cancel()
	rig.Eventually(p.t, ctx, command, func() error {
		f := p.finish(p.begin("%s", command))
		if undo != "" {
			p.finish(p.begin("%s", undo))
		}
		if !strings.Contains(f.String(), text) {
			return fmt.Errorf("%v has no %q", f, text)
		}
		return nil
	})
}

// hears waits for a push that fits, and discards those up to it.
func (p *person) hears(fits func(*wire.ServerFrame) bool) {
	p.t.Helper()
	for {
		if i := slices.IndexFunc(p.pushes, fits); i >= 0 {
			p.pushes = p.pushes[i+1:]
			return
		}
		p.pushes = append(p.pushes[:0], p.read())
	}
}

func (p *person) gets(text string) (m *wire.Message) {
	p.t.Helper()
	p.hears(func(f *wire.ServerFrame) bool {
		i := slices.IndexFunc(f.GetBatch().GetMessages(), func(m *wire.Message) bool { return m.GetText() == text })
		if i >= 0 {
			m = f.GetBatch().GetMessages()[i]
		}
		return i >= 0
	})
	return m
}

func (s *streamingSite) request(t *testing.T, bearer string, status int, method, path, body string) {
	t.Helper()
	a, err := rig.Send(t.Context(), method, "http://"+s.api+"/v1"+path, body, "Authorization", "Bearer "+bearer, "Content-Type", "application/json")
	if err != nil || a.Status != status {
		t.Fatalf("%s %s: status %d, want %d: %s %v", method, path, a.Status, status, a.Body, err)
	}
}

var backEndGrants = []token.Grant{{Pattern: "*", Role: protocol.RoleModerator, Verbs: token.ServerVerbs()}}

func TestStreamingSite(t *testing.T) {
	need.Tier(t, need.Smoke)
	t.Parallel()
	s := startStreamingSite(t)
	t.Run("settings", s.testSettings)
	t.Run("sender attributes", s.testSenderAttributes)
	t.Run("spam", s.testSpam)
	t.Run("review", s.testReview)
	t.Run("two applications", s.testPrefix)
}

func (s *streamingSite) testSettings(t *testing.T) {
	owner, bob := s.person(t, 0, "ann", withRole(protocol.RoleOwner)), s.person(t, 1, "bob", token.Claims{})
	owner.does(protocol.OK, `configure {room: "a" set {moderators: "mia" words: "coins" data: "theme"}}`)
	mia := s.person(t, 1, "mia", token.Claims{})
	if role := mia.does(protocol.OK, `join {room: "a"}`).GetJoined().GetRole(); role != protocol.RoleModerator {
		t.Errorf("the first member on an edge is named a moderator, and joins as %s", role)
	}
	mia.does(protocol.OK, `join {room: "mod:a"}`)
	if got := bob.does(protocol.OK, `join {room: "a"}`).GetJoined().GetState().GetSettings(); string(got.GetData()) != "theme" || got.GetWords() != nil {
		t.Errorf("a latecomer sees %v", got)
	}
	if got := bob.does(protocol.OK, `configure {room: "a"}`).GetConfigured().GetSettings(); got.GetWords() != nil || got.GetModerators() != nil {
		t.Errorf("a member reads %v", got)
	}
	bob.does(protocol.Forbidden, `configure {room: "a" set {raid: true}}`)
	mia.does(protocol.Forbidden, `configure {room: "a" set {moderators: ["mia", "bob"]}}`)

	// The first edge has no member of the room, so nothing but core's responses can tell it.
	stranger, subscriber := s.person(t, 0, "eve", token.Claims{}), s.person(t, 0, "sue", token.Claims{Tags: []string{"sub"}})
	for range 3 {
		mia.does(protocol.OK, `configure {room: "a" set {writers: "tags" tags: "sub"}}`)
		stranger.does(protocol.Muted, `publish {room: "a" text: "hi"}`)
		bob.does(protocol.Muted, `publish {room: "a" text: "hi"}`)
		subscriber.does(protocol.OK, `publish {room: "a" text: "hi"}`)
		mia.does(protocol.OK, `configure {room: "a" clear: "writers"}`)
		stranger.does(protocol.OK, `publish {room: "a" text: "hi"}`)
	}
	bob.hears(func(f *wire.ServerFrame) bool {
		return f.GetRoom().GetRights().GetMute().GetCode() == uint32(protocol.Forbidden)
	})

	seq := bob.does(protocol.OK, `publish {room: "a" text: "pin me"}`).GetPublished().GetSeq()
	owner.does(protocol.OK, `configure {room: "a" set {pinned {seq: %d}}}`, seq)
	bob.hears(func(f *wire.ServerFrame) bool { return f.GetRoom().GetSettings().GetPinned().GetText() == "pin me" })
	stranger.does(protocol.Forbidden, `moderate {room: "a" action: "retract" seq: %d}`, seq)
	bob.does(protocol.BadArgument, `moderate {room: "a" action: "retract" seq: %d reason: "gadzooks"}`, seq)
	bob.does(protocol.OK, `moderate {room: "a" action: "retract" seq: %d}`, seq)
	bob.hears(func(f *wire.ServerFrame) bool {
		return f.GetRoom() != nil && f.GetRoom().GetSettings().GetPinned() == nil
	})

	s.request(t, s.Sign(t, "mia", token.Claims{}), http.StatusOK, "GET", "/rooms/a/review", "")
	owner.does(protocol.OK, `configure {room: "a" clear: "moderators"}`)
	mia.hears(func(f *wire.ServerFrame) bool { return f.GetSanction().GetRoom() == "mod:a" })
	mia.does(protocol.Forbidden, `review {room: "a"}`)
}

func (s *streamingSite) testSenderAttributes(t *testing.T) {
	shop := s.Sign(t, "shop", token.Claims{Rooms: backEndGrants})
	owner := s.person(t, 1, "ann", withRole(protocol.RoleOwner))
	owner.does(protocol.OK, `join {room: "b"}`)
	owner.does(protocol.OK, `configure {room: "b" set {words: "coins"}}`)
	s.request(t, shop, http.StatusOK, "POST", "/rooms/b/messages", `{"as":"bob","kind":"paid","text":"thanks","profile":{"badges":["patron"]}}`)
	if m := owner.gets("thanks"); !m.GetBackEnd() || !m.GetReserved() || !slices.Equal(m.GetProfile().GetBadges(), []string{"patron"}) {
		t.Errorf("the paid message is %v", m)
	}
	claims := token.Claims{Name: "gadzooks coins Bob", Profile: &token.Profile{Badges: []string{"sub"}, Color: "#aa00ff"}}
	bob := s.person(t, 0, "bob", claims)
	bob.does(protocol.OK, `join {room: "b"}`)
	bob.does(protocol.Forbidden, `publish {room: "b" kind: "paid" text: "thanks"}`)
	bob.does(protocol.OK, `publish {room: "b" key: "k" text: "hello"}`)
	const masked = "******** ***** Bob"
	if m := owner.gets("hello"); m.GetBackEnd() || m.GetProfile().GetColor() != "#aa00ff" || m.GetName() != masked {
		t.Errorf("bob's own message is %v", m)
	}
	owner.until(`members {room: "b"}`, "", masked)

	claims.Profile.Badges = []string{"founder"}
	bob.does(protocol.OK, `refresh {token: %q}`, s.Sign(t, "bob", claims))
	if ack := bob.does(protocol.OK, `publish {room: "b" key: "k" text: "hello"}`).GetPublished(); !ack.GetDuplicate() || ack.GetVerdict() != "" {
		t.Errorf("a retry with another badge is answered with %v", ack)
	}
	owner.until(`members {room: "b"}`, "", "founder")
}

func (s *streamingSite) testSpam(t *testing.T) {
	mia := s.person(t, 1, "mia", withRole(protocol.RoleModerator))
	mia.does(protocol.OK, `configure {room: "c" set {spam [{rule: "repeats" limit: 1}, {rule: "capitals" action: "mask"}, {rule: "hits" limit: 2}]}}`)
	here, there := s.person(t, 0, "eve", token.Claims{}), s.person(t, 1, "eve", token.Claims{})
	there.does(protocol.OK, `join {room: "c"}`)
	const advertisement = "visit my channel for a surprise"
	here.does(protocol.OK, `publish {room: "c" text: %q}`, advertisement)
	there.gets(advertisement)
	if rule := there.does(protocol.Blocked, `publish {room: "c" text: %q}`, advertisement).GetError().GetRule(); rule != protocol.RuleRepeats {
		t.Errorf("a repeat over another edge breaks the rule %q", rule)
	}
	if ack := there.does(protocol.OK, `publish {room: "c" text: "WHY IS EVERYBODY SO QUIET IN HERE"}`).GetPublished(); ack.GetRule() != protocol.RuleCapitals || strings.Contains(ack.GetText(), "QUIET") {
		t.Errorf("shouting is answered with %v", ack)
	}
	for range 2 {
		there.does(protocol.Blocked, `publish {room: "c" text: "gadzooks"}`)
	}
	there.hears(func(f *wire.ServerFrame) bool { return f.GetSanction().GetAction() == protocol.Mute })
	if got := mia.does(protocol.OK, `sanctions {room: "c"}`).GetSanctions().GetSanctions(); len(got) != 1 || got[0].GetBy() != rpc.SpamActor || got[0].GetUntilMs() == 0 {
		t.Errorf("sanctions: %v", got)
	}

	backEnd := s.Sign(t, "server", token.Claims{Rooms: backEndGrants})
	s.request(t, backEnd, http.StatusBadRequest, "PATCH", "/rooms/strict/settings", `{"spam":[{"rule":"repeats","limit":0}]}`)
	s.request(t, backEnd, http.StatusOK, "PATCH", "/rooms/strict/settings",
		`{"spam":[{"rule":"emoji","limit":0},{"rule":"links","action":"hold"},{"rule":"hits","limit":2}]}`)
	lee := s.person(t, 1, "lee", token.Claims{})
	lee.does(protocol.OK, `join {room: "strict"}`)
	for i := range 5 { // they may be approved, so they are no hits
		lee.does(protocol.Held, `publish {room: "strict" text: "see example.com/%d"}`, i)
	}
	lee.does(protocol.Blocked, `publish {room: "strict" text: "hi 😀"}`)
	lee.does(protocol.OK, `publish {room: "strict" text: "hi"}`)

	mia.does(protocol.OK, `configure {room: "c" set {raid: true}}`)
	stopped := 0
	for i := range 20 {
		p := s.person(t, 1, "viewer"+strconv.Itoa(i), token.Claims{})
		p.does(protocol.OK, `publish {room: "c" text: "GG"}`)
		if p.finish(p.begin(`publish {room: "c" text: "this channel has been raided by all of us"}`)).GetError().GetRule() == protocol.RuleCrowd {
			stopped++
		}
	}
	if stopped < 10 {
		t.Errorf("raid mode has stopped %d of 20 copies", stopped)
	}
}

func (s *streamingSite) testReview(t *testing.T) {
	one, two := s.person(t, 0, "one", withRole(protocol.RoleModerator)), s.person(t, 1, "two", withRole(protocol.RoleModerator))
	eve := s.person(t, 1, "eve", token.Claims{Profile: &token.Profile{Badges: []string{"new"}}})
	two.does(protocol.OK, `join {room: "d"}`)
	eve.does(protocol.OK, `join {room: "d"}`)
	for _, key := range []string{"1", "1", "2", "3"} {
		eve.does(protocol.Held, `publish {room: "d" key: %q text: "oh Z0UNDS %s"}`, key, key)
	}
	two.hears(func(f *wire.ServerFrame) bool { return f.GetRoom().GetReview().GetWaiting() == 3 })
	items := one.does(protocol.OK, `review {room: "d"}`).GetReview().GetItems()
	if len(items) != 3 || items[0].GetMatch() != "Z0UNDS" {
		t.Fatalf("waiting: %v", items)
	}
	approve := fmt.Sprintf(`moderate {room: "d" action: "approve" item: %d}`, items[0].GetId())
	a, b := one.begin("%s", approve), two.begin("%s", approve)
	first, second := one.finish(a).GetModerated(), two.finish(b).GetModerated()
	if first.GetSeq() != 1 || !proto.Equal(first, second) || eve.gets("oh Z0UNDS 1").GetProfile() == nil {
		t.Errorf("two approvals at once give %v and %v", first, second)
	}
	if ack := eve.does(protocol.OK, `publish {room: "d" key: "1" text: "oh Z0UNDS 1"}`).GetPublished(); ack.GetSeq() != 1 {
		t.Errorf("the author's retry gives %v", ack)
	}
	two.does(protocol.OK, `moderate {room: "d" action: "deny" seq: 2}`)
	if item := one.does(protocol.Decided, `moderate {room: "d" action: "approve" item: %d}`, items[1].GetId()).GetError().GetItem(); item.GetDecidedBy() != "two" {
		t.Errorf("the decision is %v", item)
	}
	eve.does(protocol.Blocked, `publish {room: "d" key: "2" text: "oh Z0UNDS 2"}`)
	eve.does(protocol.Forbidden, `review {room: "d"}`)

	seq := eve.does(protocol.OK, `publish {room: "d" text: "something rude"}`).GetPublished().GetSeq()
	if reported := s.person(t, 0, "bob", token.Claims{}).does(protocol.OK, `moderate {room: "d" action: "report" seq: %d}`, seq).GetModerated(); reported.GetItem() != nil {
		t.Errorf("a reporter sees %v", reported)
	}
	s.CLI(t, 0).Run(t, "room", "erase", "eve", "d")
	one.until(`review {room: "d" state: "decided"}`, "", "report")
	for _, state := range []string{"waiting", "decided"} {
		if page := one.does(protocol.OK, `review {room: "d" state: %q}`, state).String(); strings.Contains(page, "UNDS") || strings.Contains(page, "rude") {
			t.Errorf("after the erasure: %s", page)
		}
	}
	wantText(t, s.CLI(t, 0).Run(t, "room", "audit", "--room", "d"), "two", "item")
}

func (s *streamingSite) testPrefix(t *testing.T) {
	ofShop := func(c token.Claims) token.Claims {
		c.Issuer = "shop"
		return c
	}
	ann := s.person(t, 0, "shop:ann", ofShop(withRole(protocol.RoleOwner)))
	ann.does(protocol.OK, `join {room: "shop:1"}`)
	for _, command := range []string{
		`join {room: "a"}`, `join {room: "mod:a"}`, `history {room: "a"}`, `members {room: "a"}`, `publish {room: "a" text: "hi"}`, `configure {room: "a"}`,
		`review {room: "a"}`, `sanctions {room: "a"}`, `moderate {room: "a" action: "report" seq: 1}`, `moderate {room: "a" action: "ban" user: "bob"}`,
	} {
		ann.does(protocol.Forbidden, "%s", command)
	}
	s.CLI(t, 0).Run(t, "room", "ban", "*", "troll")
	if got := ann.does(protocol.OK, `sanctions {room: "shop:1"}`).GetSanctions().GetSanctions(); len(got) != 0 {
		t.Errorf("another application's user is listed: %v", got)
	}
	server := s.Sign(t, "shop:server", ofShop(token.Claims{Rooms: backEndGrants}))
	s.request(t, server, http.StatusForbidden, "POST", "/users/bob/disconnect", "{}")
	s.request(t, server, http.StatusForbidden, "POST", "/rooms/shop:1/messages", `{"as":"bob","text":"hi"}`)
	s.request(t, server, http.StatusForbidden, "GET", "/rooms/a/export", "")
	s.request(t, server, http.StatusForbidden, "POST", "/rooms/shop:1/moderation", `{"action":"ban","user":"bob"}`)
	s.request(t, server, http.StatusForbidden, "DELETE", "/rooms/shop:1/members/bob", "")
	s.request(t, server, http.StatusForbidden, "PATCH", "/rooms/shop:1/settings", `{"moderators":["mia"]}`)
	s.request(t, server, http.StatusOK, "POST", "/rooms/shop:1/moderation", `{"action":"ban","user":"guest-1f"}`)
	s.request(t, server, http.StatusOK, "PATCH", "/rooms/shop:1/settings", `{"moderators":["shop:mia"]}`)
	s.request(t, server, http.StatusOK, "POST", "/rooms/shop:1/messages", `{"as":"shop:bob","text":"hi"}`)
}
