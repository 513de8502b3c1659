package protocol_test

import (
	"bytes"
	"encoding/hex"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

var update = flag.Bool("update", false, "rewrite testdata from goldenFrames")

// A golden is a frame as it is sent: testdata/<side>_<name>.hex contains the binary form
// with its length, .json the JSON form with its newline.
type golden struct {
	name  string
	frame proto.Message
}

func client(id uint64, c *wire.ClientFrame) *wire.ClientFrame { c.Id = id; return c }
func server(id uint64, s *wire.ServerFrame) *wire.ServerFrame { s.Id = id; return s }

var (
	hello     = &wire.Message{Seq: 42, TimeMs: 1_790_000_000_000, Sender: "ada", Name: "Ada L.", Kind: "text", Text: "hi \"there\"\n✨"}
	shadowed  = &wire.Message{Seq: 44, TimeMs: 1_790_000_000_050, Sender: "eve", Name: "Eve", Text: "buy my coins", Shadow: true}
	retracts  = &wire.Message{Seq: 45, TimeMs: 1_790_000_000_060, Sender: "mia", Text: "off topic", Retracts: 42}
	purge     = &wire.Message{Seq: 46, TimeMs: 1_790_000_000_070, Sender: "mia", Text: "spam", Retracts: 44, Purge: "eve"}
	tombstone = &wire.Message{Seq: 42, TimeMs: 1_790_000_000_000, Sender: "ada", Name: "Ada L.", Gone: protocol.GoneRetracted}
	withheld  = &wire.Message{Seq: 44, TimeMs: 1_790_000_000_050, Gone: protocol.GoneWithheld}
	mute      = &wire.Sanction{Room: "lobby", Action: protocol.Mute, UntilMs: 1_790_000_600_000, Reason: "spam"}
	memory    = &wire.HeartbeatMemory{ProvenMs: 300_000, DeadMs: 600_000, State: 129_024_004}
	sticker   = &wire.Message{Seq: 43, TimeMs: 1_790_000_000_040, Sender: "bob", Kind: "sticker", Data: []byte{0, 1, 0xfe, 0xff}}
)

func goldenFrames() []golden {
	since := uint64(41)
	return []golden{
		{"client_connect", client(1, &wire.ClientFrame{Command: &wire.ClientFrame_Connect{Connect: &wire.Connect{Token: "eyJhbGciOiJFZERTQSJ9.e30.c2ln", Client: "golden/1.0", Network: "wifi", Resume: "r1", Version: 1}}})},
		{"client_refresh", client(2, &wire.ClientFrame{Command: &wire.ClientFrame_Refresh{Refresh: &wire.Refresh{Token: "eyJhbGciOiJFZERTQSJ9.e30.bmV3"}}})},
		{"client_join", client(3, &wire.ClientFrame{Command: &wire.ClientFrame_Join{Join: &wire.Join{Room: "lobby", Recent: 50}}})},
		{"client_join_resume", client(4, &wire.ClientFrame{Command: &wire.ClientFrame_Join{Join: &wire.Join{Room: "lobby", Epoch: "2s", Since: &since}}})},
		{"client_leave", client(5, &wire.ClientFrame{Command: &wire.ClientFrame_Leave{Leave: &wire.Leave{Room: "lobby"}}})},
		{"client_publish", client(6, &wire.ClientFrame{Command: &wire.ClientFrame_Publish{Publish: &wire.Publish{Room: "lobby", Key: "k-1", Kind: "text", Text: "hi", Data: []byte("\x00\xff"), Order: 1, TimeoutMs: 5000}}})},
		{"client_publish_traced", client(6, &wire.ClientFrame{Command: &wire.ClientFrame_Publish{Publish: &wire.Publish{Room: "lobby", Key: "k-2", Text: "hi", Order: 2, Traceparent: "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"}}})},
		{"client_publish_reply", client(6, &wire.ClientFrame{Command: &wire.ClientFrame_Publish{Publish: &wire.Publish{Room: "lobby", Key: "k-3", Text: "yes", ReplyTo: 42}}})},
		{"client_publish_reply_epoch", client(6, &wire.ClientFrame{Command: &wire.ClientFrame_Publish{Publish: &wire.Publish{Room: "lobby", Key: "k-3", Text: "yes", ReplyTo: 42, ReplyEpoch: "2s"}}})},
		{"client_moderate_epoch", client(10, &wire.ClientFrame{Command: &wire.ClientFrame_Moderate{Moderate: &wire.Moderate{Room: "lobby", Action: protocol.Retract, Seq: 42, Epoch: "2s"}}})},
		{"client_history_user", client(7, &wire.ClientFrame{Command: &wire.ClientFrame_History{History: &wire.History{Room: "lobby", Reverse: true, User: "eve"}}})},
		{"client_history", client(7, &wire.ClientFrame{Command: &wire.ClientFrame_History{History: &wire.History{Room: "lobby", From: 42, Limit: 100, Reverse: true, Epoch: "2s"}}})},
		{"client_members", client(8, &wire.ClientFrame{Command: &wire.ClientFrame_Members{Members: &wire.Members{Room: "lobby", Cursor: "ada", Limit: 100}}})},
		{"client_ping", client(9, &wire.ClientFrame{Command: &wire.ClientFrame_Ping{Ping: &wire.Ping{}}})},
		{"client_join_sample", client(16, &wire.ClientFrame{Command: &wire.ClientFrame_Join{Join: &wire.Join{Room: "lobby", Samples: true, DeliverRate: 20}}})},
		{"client_react", client(14, &wire.ClientFrame{Command: &wire.ClientFrame_React{React: &wire.React{Room: "lobby", Kind: "heart", Count: 3}}})},
		{"client_watch_reactions", client(15, &wire.ClientFrame{Command: &wire.ClientFrame_WatchReactions{WatchReactions: &wire.WatchReactions{Room: "lobby"}}})},
		{"client_configure", client(16, &wire.ClientFrame{Command: &wire.ClientFrame_Configure{Configure: &wire.Configure{
			Room: "lobby", Clear: []string{"raid"}, IfVersion: proto.Uint64(1_790_000_000_000),
			Set: &wire.Settings{Writers: protocol.WritersTags, Tags: []string{"sub"}, Pinned: &wire.Message{Seq: 42}, Spam: []*wire.SpamRule{{Rule: protocol.RuleLinks, Action: "hold", Allow: []string{"example.com"}}}},
		}}})},
		{"client_review", client(17, &wire.ClientFrame{Command: &wire.ClientFrame_Review{Review: &wire.Review{Room: "lobby", State: protocol.StateDecided, Limit: 20}}})},
		{"client_sanctions", client(18, &wire.ClientFrame{Command: &wire.ClientFrame_Sanctions{Sanctions: &wire.Sanctions{Room: "lobby", Cursor: "ada"}}})},
		{"client_moderate_mute", client(10, &wire.ClientFrame{Command: &wire.ClientFrame_Moderate{Moderate: &wire.Moderate{Room: "lobby", Action: protocol.Mute, User: "eve", DurationMs: 600_000, Reason: "spam"}}})},
		{"client_moderate_retract", client(11, &wire.ClientFrame{Command: &wire.ClientFrame_Moderate{Moderate: &wire.Moderate{Room: "lobby", Action: protocol.Retract, Seq: 42, Reason: "off topic"}}})},
		{"client_moderate_ban_purge", client(12, &wire.ClientFrame{Command: &wire.ClientFrame_Moderate{Moderate: &wire.Moderate{Room: "lobby", Action: protocol.Ban, User: "eve", Seq: 44, Reason: "spam", Purge: true}}})},
		{"client_heartbeat_ack", client(0, &wire.ClientFrame{Command: &wire.ClientFrame_HeartbeatAck{HeartbeatAck: &wire.HeartbeatAck{}}})},
		{"client_heartbeat_ack_late", client(0, &wire.ClientFrame{Command: &wire.ClientFrame_HeartbeatAck{HeartbeatAck: &wire.HeartbeatAck{Seq: 17, LateMs: 450}}})},
		{"client_heartbeat_mode", client(12, &wire.ClientFrame{Command: &wire.ClientFrame_HeartbeatMode{HeartbeatMode: &wire.HeartbeatMode{Background: true}}})},
		{"client_heartbeat_trial", client(13, &wire.ClientFrame{Command: &wire.ClientFrame_HeartbeatTrial{HeartbeatTrial: &wire.HeartbeatTrial{SilenceMs: 600_000, Outlived: true}}})},
		{"client_connect_moving", client(1, &wire.ClientFrame{Command: &wire.ClientFrame_Connect{Connect: &wire.Connect{
			Token: "eyJhbGciOiJFZERTQSJ9.e30.c2ln", Resume: "r1", IfCutOff: protocol.RefuseIfCutOff,
		}}})},
		{"client_connect_again", client(1, &wire.ClientFrame{Command: &wire.ClientFrame_Connect{Connect: &wire.Connect{
			Token: "eyJhbGciOiJFZERTQSJ9.e30.c2ln", Client: "golden/1.0", Network: "cellular", Resume: "r1", Version: 1,
			Heartbeat: &wire.HeartbeatHello{Background: true, Trials: true, Memory: memory, Lost: &wire.HeartbeatLoss{How: "silent", IntervalMs: 600_000, AwayMs: 350, Moved: true, Server: "3w5e11264sgsf"}},
		}}})},

		{"server_error", server(6, &wire.ServerFrame{Body: &wire.ServerFrame_Error{Error: protocol.WireError(&protocol.Error{Code: protocol.RateLimited, Message: "wait before you publish again", RetryAfter: 250})}})},
		{"server_error_trimmed", server(7, &wire.ServerFrame{Body: &wire.ServerFrame_Error{Error: protocol.WireError(&protocol.Error{Code: protocol.Trimmed, Message: "history begins at 40", First: 40, Head: 43, Epoch: "2s"})}})},
		{"server_connected_cut_off", server(1, &wire.ServerFrame{Body: &wire.ServerFrame_Connected{Connected: &wire.Connected{
			Session: "s-1", User: "ada", Region: "eu", Edge: "edge-1", Resume: "r2", CutOff: true,
		}}})},
		{"server_connected", server(1, &wire.ServerFrame{Body: &wire.ServerFrame_Connected{Connected: &wire.Connected{
			Session: "s-1", User: "ada", Name: "Ada L.", Region: "eu", Edge: "edge-1",
			Limits:    &wire.Limits{FrameBytes: protocol.MaxClientFrame, MessageBytes: 4096, Rooms: 64, Outstanding: 256, History: 1000, KeyWindowMs: 120_000, FrameRate: 1000, FrameBurst: 4000},
			Heartbeat: &wire.HeartbeatPolicy{IntervalMs: 25_000, TimeoutMs: 10_000},
			ExpiresMs: 1_790_003_600_000, Endpoints: []string{"wss://eu-2.example.com/v1/ws", "wss://us-1.example.com/v1/ws"}, Resume: "r2", TimeMs: 1_790_000_000_000,
		}}})},
		{"server_refreshed", server(2, &wire.ServerFrame{Body: &wire.ServerFrame_Refreshed{Refreshed: &wire.Refreshed{ExpiresMs: 1_790_007_200_000}}})},
		{"server_joined", server(4, &wire.ServerFrame{Body: &wire.ServerFrame_Joined{Joined: &wire.Joined{
			Room: "lobby", Epoch: "2s", Head: 43, First: 1, Members: 2, Recovered: true, Survive: "region",
			State: &wire.RoomState{Room: "lobby", Survive: "region", SlowModeMs: 1000, MessageBytes: 4096}, Messages: []*wire.Message{hello, sticker},
		}}})},
		{"server_joined_gap", server(4, &wire.ServerFrame{Body: &wire.ServerFrame_Joined{Joined: &wire.Joined{
			Room: "lobby", Epoch: "2s", Head: 43, First: 43, Members: 1, Gap: &wire.Gap{Room: "lobby", First: 42, Last: 42, Reason: "trimmed", Epoch: "2s"}, Survive: "zone", Messages: []*wire.Message{sticker},
		}}})},
		{"server_left", server(5, &wire.ServerFrame{Body: &wire.ServerFrame_Left{Left: &wire.Left{Room: "lobby"}}})},
		{"server_published", server(6, &wire.ServerFrame{Body: &wire.ServerFrame_Published{Published: &wire.Published{Room: "lobby", Seq: 42, TimeMs: 1_790_000_000_000, Survive: "region", Epoch: "2s", Duplicate: true}}})},
		{"server_published_masked", server(6, &wire.ServerFrame{Body: &wire.ServerFrame_Published{Published: &wire.Published{Room: "lobby", Seq: 46, TimeMs: 1_790_000_000_070, Survive: "region", Epoch: "2s", Verdict: protocol.VerdictMask, Text: "what a **** day"}}})},
		{"server_error_muted", server(6, &wire.ServerFrame{Body: &wire.ServerFrame_Error{Error: protocol.WireError(&protocol.Error{Code: protocol.Muted, Message: "you may not publish here: spam"})}})},
		{"server_joined_moderator", server(4, &wire.ServerFrame{Body: &wire.ServerFrame_Joined{Joined: &wire.Joined{
			Room: "lobby", Epoch: "2s", Head: 45, First: 1, Members: 2, Recovered: true, Survive: "region", Role: protocol.RoleModerator, Messages: []*wire.Message{shadowed, retracts},
		}}})},
		{"server_moderated", server(10, &wire.ServerFrame{Body: &wire.ServerFrame_Moderated{Moderated: &wire.Moderated{Room: "lobby", Action: protocol.Mute, UntilMs: 1_790_000_600_000}}})},
		{"server_moderated_retract", server(11, &wire.ServerFrame{Body: &wire.ServerFrame_Moderated{Moderated: &wire.Moderated{Room: "lobby", Action: protocol.Retract, Seq: 45}}})},
		{"server_configured", server(16, &wire.ServerFrame{Body: &wire.ServerFrame_Configured{Configured: &wire.Configured{
			Room: "lobby", Settings: &wire.Settings{Version: 1_790_000_000_100, Writers: protocol.WritersTags, Tags: []string{"sub"}, Pinned: hello},
		}}})},
		{"server_review", server(17, &wire.ServerFrame{Body: &wire.ServerFrame_Review{Review: &wire.ReviewPage{Room: "lobby", Waiting: 2, Items: []*wire.ReviewItem{{
			Id: 7, State: protocol.StateDenied, Source: protocol.SourceHeld, TimeMs: 1_790_000_000_000, Rule: protocol.RuleLinks, Match: "coins.example",
			Message: &wire.Message{Sender: "eve", Text: "see coins.example", Profile: &wire.Profile{Badges: []string{"new"}}}, DecidedBy: "mia", DecidedMs: 1_790_000_000_100,
		}}}}})},
		{"server_sanctions", server(18, &wire.ServerFrame{Body: &wire.ServerFrame_Sanctions{Sanctions: &wire.SanctionsPage{
			Room: "lobby", Sanctions: []*wire.UserSanction{{User: "eve", Action: protocol.Ban, Reason: "spam", By: "mia", Role: protocol.RoleModerator}},
		}}})},
		{"server_features", server(0, &wire.ServerFrame{Body: &wire.ServerFrame_Features{Features: &wire.Features{Features: []string{protocol.FeatureClear, protocol.FeatureKeepLonger}}}})},
		{"server_denied", server(0, &wire.ServerFrame{Body: &wire.ServerFrame_Denied{Denied: &wire.Denied{Room: "lobby", Key: "k1", Reason: "advertising"}}})},
		{"server_sanction", server(0, &wire.ServerFrame{Body: &wire.ServerFrame_Sanction{Sanction: &wire.Sanction{Room: "lobby", Action: protocol.Ban, UntilMs: 1_790_000_600_000, Reason: "spam"}}})},
		{"server_sanction_forbidden", server(0, &wire.ServerFrame{Body: &wire.ServerFrame_Sanction{Sanction: &wire.Sanction{Room: "lobby", Action: protocol.Ban, Reason: "ask for another token", Code: uint32(protocol.Forbidden)}}})},
		{"server_batch_moderated", server(0, &wire.ServerFrame{Body: &wire.ServerFrame_Batch{Batch: &wire.Batch{Room: "lobby", Epoch: "2s", Messages: []*wire.Message{tombstone, sticker, withheld, retracts}}}})},
		{"server_batch_cleared", server(0, &wire.ServerFrame{Body: &wire.ServerFrame_Batch{Batch: &wire.Batch{Room: "lobby", Epoch: "2s", Messages: []*wire.Message{
			{Seq: 47, TimeMs: 1_790_000_000_080, Sender: "mia", Retracts: 47, Purge: protocol.PurgeAll, Cleared: true},
		}}}})},
		{"server_messages_user", server(7, &wire.ServerFrame{Body: &wire.ServerFrame_Messages{Messages: &wire.Messages{Room: "lobby", Epoch: "2s", First: 1, Head: 46, More: true, NextFrom: 42, Messages: []*wire.Message{
			{Seq: 43, TimeMs: 1_790_000_000_040, Sender: "eve", Text: "yes", ReplyTo: 42},
		}}}})},
		{"server_batch_purge", server(0, &wire.ServerFrame{Body: &wire.ServerFrame_Batch{Batch: &wire.Batch{Room: "lobby", Epoch: "2s", Messages: []*wire.Message{purge}}}})},
		{"server_messages", server(7, &wire.ServerFrame{Body: &wire.ServerFrame_Messages{Messages: &wire.Messages{Room: "lobby", Epoch: "2s", First: 1, Head: 43, More: true, Messages: []*wire.Message{hello, sticker}}}})},
		{"server_members", server(8, &wire.ServerFrame{Body: &wire.ServerFrame_Members{Members: &wire.MembersPage{Room: "lobby", Members: []*wire.Member{{User: "ada", Name: "Ada L.", Sessions: 2}, {User: "bob", Sessions: 1}}, Cursor: "bob", Total: 3}}})},
		{"server_members_counts", server(8, &wire.ServerFrame{Body: &wire.ServerFrame_Members{Members: &wire.MembersPage{Room: "lobby", Total: 100_000, CountsOnly: true}}})},
		{"server_pong", server(9, &wire.ServerFrame{Body: &wire.ServerFrame_Pong{Pong: &wire.Pong{TimeMs: 1_790_000_000_000}}})},
		{"server_reacted", server(14, &wire.ServerFrame{Body: &wire.ServerFrame_Reacted{Reacted: &wire.Reacted{}}})},
		{"server_reactions", server(0, &wire.ServerFrame{Body: &wire.ServerFrame_Reactions{Reactions: &wire.Reactions{Room: "lobby", Epoch: "2s", Totals: []*wire.ReactionTotal{{Kind: "heart", Total: 52_310}, {Kind: "wow"}}}}})},
		{"server_batch", server(0, &wire.ServerFrame{Body: &wire.ServerFrame_Batch{Batch: &wire.Batch{Room: "lobby", Epoch: "2s", Merged: 3, Dropped: 7, Messages: []*wire.Message{hello, sticker}}}})},
		{"server_gap", server(0, &wire.ServerFrame{Body: &wire.ServerFrame_Gap{Gap: &wire.Gap{Room: "lobby", First: 44, Last: 90, Reason: "slow", Epoch: "2s"}}})},
		{"server_presence", server(0, &wire.ServerFrame{Body: &wire.ServerFrame_Presence{Presence: &wire.Presence{Room: "lobby", Members: 2, Joined: []*wire.Member{{User: "ada", Name: "Ada L.", Sessions: 1}}, Left: []*wire.Member{{User: "bob"}}}}})},
		{"server_room", server(0, &wire.ServerFrame{Body: &wire.ServerFrame_Room{Room: &wire.RoomState{Room: "lobby", Survive: "zone", SlowModeMs: 2000, MessageBytes: 1024}}})},
		{"server_room_role", server(0, &wire.ServerFrame{Body: &wire.ServerFrame_Room{Room: &wire.RoomState{Room: "lobby", Survive: "zone", MessageBytes: 1024, Role: protocol.RoleModerator}}})},
		{"server_room_rights", server(0, &wire.ServerFrame{Body: &wire.ServerFrame_Room{Room: &wire.RoomState{
			Room: "lobby", Survive: "zone", MessageBytes: 1024, Role: protocol.RoleMuted,
			Rights: &wire.Rights{Role: protocol.RoleMember, Can: []string{protocol.CanHistory, protocol.CanMembers}, Mute: mute},
		}}})},
		{"server_joined_rights", server(4, &wire.ServerFrame{Body: &wire.ServerFrame_Joined{Joined: &wire.Joined{
			Room: "lobby", Epoch: "2s", Head: 42, First: 1, Members: 2, Survive: "region", Role: protocol.RoleMember,
			Rights: &wire.Rights{Role: protocol.RoleMember, Can: []string{protocol.CanPublish, protocol.CanReact, protocol.CanHistory}}, Messages: []*wire.Message{hello},
		}}})},
		{"server_error_sanction", server(6, &wire.ServerFrame{Body: &wire.ServerFrame_Error{Error: protocol.WireError(&protocol.Error{Code: protocol.Muted, Message: "you are muted in this room", RetryAfter: 600_000, Sanction: mute})}})},
		{"server_error_other_user", server(7, &wire.ServerFrame{Body: &wire.ServerFrame_Error{Error: protocol.WireError(&protocol.Error{Code: protocol.TokenInvalid, Message: "connect again instead", OtherUser: true})}})},
		{"server_heartbeat", server(0, &wire.ServerFrame{Body: &wire.ServerFrame_Heartbeat{Heartbeat: &wire.Heartbeat{IntervalMs: 25_000}}})},
		{"server_heartbeat_adaptive", server(0, &wire.ServerFrame{Body: &wire.ServerFrame_Heartbeat{Heartbeat: &wire.Heartbeat{IntervalMs: 424_000, Seq: 17, WatchdogMs: 434_000, Memory: memory}}})},
		{"server_heartbeat_policy", server(12, &wire.ServerFrame{Body: &wire.ServerFrame_HeartbeatPolicy{HeartbeatPolicy: &wire.HeartbeatPolicy{IntervalMs: 424_000, TimeoutMs: 10_000, WatchdogMs: 434_000, Memory: memory, Server: "3w5e11264sgsf", TrialMs: 600_000}}})},
		{"server_reconnect", server(0, &wire.ServerFrame{Body: &wire.ServerFrame_Reconnect{Reconnect: &wire.Reconnect{Reason: "draining", WaitMinMs: 100, WaitMaxMs: 5000, Endpoints: []string{"wss://eu-2.example.com/v1/ws"}}}})},
		{"server_close", server(0, &wire.ServerFrame{Body: &wire.ServerFrame_Close{Close: &wire.Close{Code: uint32(protocol.CloseDraining), Name: "draining", Message: "this edge stops", Reconnect: &wire.Reconnect{Reason: "draining", WaitMinMs: 100, WaitMaxMs: 5000}}}})},
	}
}

// encoded returns the golden in enc, without length or newline.
func (g golden) encoded(enc protocol.Encoding) []byte {
	framed := g.framed(enc)
	if enc == protocol.JSON {
		return bytes.TrimSuffix(framed, []byte("\n"))
	}
	frame, _, err := protocol.NextFrame(framed, protocol.MaxServerFrame)
	if err != nil || frame == nil {
		panic("golden " + g.name)
	}
	return frame
}

func (g golden) framed(enc protocol.Encoding) []byte {
	if f, ok := g.frame.(*wire.ClientFrame); ok {
		return protocol.AppendClient(nil, enc, f)
	}
	return protocol.AppendServer(nil, enc, g.frame.(*wire.ServerFrame))
}

func (g golden) decode(enc protocol.Encoding, b []byte) (proto.Message, error) {
	if strings.HasPrefix(g.name, "client_") {
		return protocol.DecodeClient(enc, b)
	}
	return protocol.DecodeServer(enc, b)
}

func TestGoldenFramesInBothEncodings(t *testing.T) {
	for _, g := range goldenFrames() {
		t.Run(g.name, func(t *testing.T) {
			path := filepath.Join("testdata", g.name)
			binary := hex.EncodeToString(g.framed(protocol.Proto)) + "\n"
			if *update {
				write(t, path+".hex", []byte(binary))
				write(t, path+".json", g.framed(protocol.JSON))
			}
			if want := read(t, path+".hex"); binary != want {
				t.Errorf("binary form:\n got %s want %s", binary, want)
			}
			if got, want := string(g.framed(protocol.JSON)), read(t, path+".json"); got != want {
				t.Errorf("JSON form:\n got %s want %s", got, want)
			}
			for _, enc := range []protocol.Encoding{protocol.Proto, protocol.JSON} {
				back, err := g.decode(enc, g.encoded(enc))
				if err != nil {
					t.Fatalf("decode %s: %v", enc, err)
				}
				if !proto.Equal(back, g.frame) {
					t.Errorf("decode %s: got %v", enc, back)
				}
			}
		})
	}
}

func TestGoldensCoverTheSchema(t *testing.T) {
	for _, m := range []proto.Message{&wire.ClientFrame{}, &wire.ServerFrame{}} {
		oneof := m.ProtoReflect().Descriptor().Oneofs().Get(0)
		missing := map[protoreflect.Name]bool{}
		for i := range oneof.Fields().Len() {
			missing[oneof.Fields().Get(i).Name()] = true
		}
		for _, g := range goldenFrames() {
			r := g.frame.ProtoReflect()
			if r.Descriptor() == oneof.Parent() {
				delete(missing, r.WhichOneof(oneof).Name())
			}
		}
		if len(missing) > 0 {
			t.Errorf("%s: no golden frame for %v", oneof.Parent().Name(), missing)
		}
	}
}

func TestGoldensTruncatedAndCorrupted(t *testing.T) {
	for _, g := range goldenFrames() {
		for _, enc := range []protocol.Encoding{protocol.Proto, protocol.JSON} {
			frame := g.encoded(enc)
			for i := range frame {
				_, _ = g.decode(enc, frame[:i:i])
				for _, mask := range []byte{0x01, 0x80, 0xff} {
					damaged := bytes.Clone(frame)
					damaged[i] ^= mask
					checkDecoded(t, g, enc, damaged)
				}
			}
			if enc == protocol.JSON { // the prefix of a JSON object is never a valid object
				for i := range frame {
					if _, err := g.decode(enc, frame[:i]); err == nil {
						t.Errorf("%s: accepted its prefix %s", g.name, frame[:i])
					}
				}
			}
		}
	}
}

// checkDecoded decodes arbitrary bytes. If they are accepted, the frame must survive
// encoding and decoding unchanged.
func checkDecoded(t *testing.T, g golden, enc protocol.Encoding, b []byte) {
	t.Helper()
	m, err := g.decode(enc, b)
	if err != nil || enc == protocol.Proto && proto.Size(m) == 0 {
		return // refused, or without any known field
	}
	again := golden{g.name, m}
	back, err := again.decode(enc, again.encoded(enc))
	if err != nil || !proto.Equal(back, m) {
		t.Errorf("%s %s: %q decodes to %v; encoded and decoded again it is %v, %v", g.name, enc, b, m, back, err)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func write(t *testing.T, path string, b []byte) {
	t.Helper()
	if err := os.WriteFile(path, b, 0o644); err != nil {
		t.Fatal(err)
	}
}
