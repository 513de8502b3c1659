package contract_test

import (
	"bufio"
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/client/clienttest"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A server is one implementation, set up for the room of one script.
type server struct {
	dial  func() client.Conn
	token func(user string) string
	trim  func(first uint64)
	hold  func(user, text string) // nil: the server holds messages with a link
}

type opener func(t *testing.T, room string) server

// What all servers are configured with.
var (
	roles         = map[string]string{"owner": protocol.RoleOwner, "mod": protocol.RoleModerator, "mod2": protocol.RoleModerator, "viewer": protocol.RoleMuted}
	tags          = map[string][]string{"fan": {"subscriber"}}
	reservedKinds = []string{"gift"}
)

const (
	messageBytes   = 4096
	retractOwnRoom = "retract-own"
)

func startCluster(t *testing.T) opener {
	c := rig.NewCluster(t, rig.Binary(t))
	rig.Launch(t, c.AddCore(t, "c1", "--bootstrap"))
	c.CLI(t, 0).AwaitLevel(t, int(rpc.Level))
	policies := []*rpc.Policy{
		{Pattern: retractOwnRoom, RetractOwn: true},
		{Pattern: "retention", RetainMessages: 3},
		{Pattern: "rates", UserRate: 1, UserBurst: 1},
		{Pattern: "*", UserRate: 1000, UserBurst: 1000},
	}
	for _, p := range policies {
		p.Owners, p.Moderators = []string{"owner"}, []string{"mod", "mod2"}
		p.MessageBytes, p.ReservedKinds, p.Spam = messageBytes, reservedKinds, []*wire.SpamRule{{Rule: "links", Action: "hold"}}
	}
	c.SetPolicies(t, policies...)

	// The scripts run at the same time, as the same few users, who would share one allowance of reads.
	c.AddEdge(t, "--limits-read-rate", "1000", "--limits-read-burst", "1000")
	rig.Launch(t, c.Edges...)
	return func(t *testing.T, _ string) server {
		return server{
			dial: func() client.Conn { return dial(t, c.Endpoints[0]) },
			token: func(user string) string {
				return c.Sign(t, user, token.Claims{Tags: tags[user], Rooms: []token.Grant{{Pattern: "*", Role: cmp.Or(roles[user], protocol.RoleMember)}}})
			},
			trim: func(uint64) {}, // the policy has done it
		}
	}
}

func newGoServer(t *testing.T, room string) server {
	s := clienttest.New()
	s.JSON, s.Tags, s.RetractOwn, s.Limits.MessageBytes = true, tags, room == retractOwnRoom, messageBytes
	s.Role = func(user, _ string) string { return cmp.Or(roles[user], protocol.RoleMember) }
	return server{
		dial: func() client.Conn {
			c, err := s.Dial(t.Context(), "test")
			must(t, err)
			return c
		},
		token: func(user string) string { return user },
		trim:  func(first uint64) { s.Trim(room, first) },
		hold:  func(user, text string) { s.Hold(room, &wire.Message{Sender: user, Text: text}, "links", text) },
	}
}

func startNode(t *testing.T) opener {
	const sdk = "../../../protocol/js"
	node, esbuild, bundle := need.Program(t, "node"), sdk+"/node_modules/.bin/esbuild", filepath.Join(t.TempDir(), "server.cjs")
	need.NPM(t, sdk)
	for _, dir := range []string{"/src", "/src/testing", "/test/contract"} {
		_, err := os.ReadDir(sdk + dir) // a change in it then invalidates go test's cache
		must(t, err)
	}
	out, err := exec.CommandContext(t.Context(), esbuild, sdk+"/test/contract/server.ts", "--bundle", "--platform=node", "--outfile="+bundle).CombinedOutput()
	if err != nil {
		t.Fatalf("bundle the test server: %v\n%s", err, out)
	}
	cmd := exec.CommandContext(t.Context(), node, bundle)
	cmd.Stderr = os.Stderr
	_, err = cmd.StdinPipe() // it exits when this closes
	must(t, err)
	stdout, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	line, err := bufio.NewReader(stdout).ReadString('\n')
	must(t, err)
	url := strings.TrimSpace(line)
	return func(t *testing.T, room string) server {
		setUp := func(body object) { newConn(t, dial(t, url)).request("setup", body) }
		setUp(object{"room": room, "roles": roles, "policy": object{"retractOwn": room == retractOwnRoom, "reservedKinds": reservedKinds}})
		return server{
			dial:  func() client.Conn { return dial(t, url) },
			token: func(user string) string { return toJSON(object{"user": user, "tags": tags[user]}) },
			trim:  func(first uint64) { setUp(object{"room": room, "trim": first}) },
		}
	}
}

func dial(t *testing.T, url string) client.Conn {
	c, err := transport.Dial(t.Context(), url, transport.DialOptions{Encoding: protocol.JSON})
	must(t, err)
	return c
}
