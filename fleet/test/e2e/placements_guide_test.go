package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/guide"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// The commands of the guide run in order. No room may lose a message or get another policy.
func TestPlacementsGuide(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	script := guide.Read(t, "../../../docs/guide/placements.md").Code(t)
	c := rig.StartCluster(t, rig.ClusterOptions{Shards: 1, Regions: []string{"eu", "eu", "eu"}, NoEdges: true})
	cli := c.CLI(t, 0)
	cli.AwaitLevel(t, rpc.LevelPlacementRooms)
	policy := rig.KeepEverything()
	policy.MessageBytes, policy.Moderators = 32<<10, []string{"mia"}
	c.SetPolicies(t, policy)
	c.AddEdge(t, "--region", "eu")
	rig.Launch(t, c.Edges...)
	conn, err := c.Dial(t.Context(), "ann", c.Endpoints...)
	succeed(t, err)
	defer conn.Close()

	rooms, visited := map[string]*client.Room{}, map[string]string{}
	want := map[string]string{"jp-1": " default tokyo default", "de-1": " default eu", "fr-1": " default eu default", "lobby": " default"}
	for name := range want {
		rooms[name], err = conn.Join(t.Context(), name, client.JoinOptions{}, client.Events{})
		succeed(t, err)
		for range 40 { // more than the default retention of 1 MiB
			_, err := rooms[name].Publish(t.Context(), client.Message{Data: make([]byte, 30_000)})
			succeed(t, err)
		}
	}
	for i, match := range regexp.MustCompile(`(?m)^barrage ([^#\n]+)`).FindAllStringSubmatch(script, -1) {
		args := strings.Fields(match[1])
		for j := range args {
			args[j] = strings.Trim(args[j], "'")
		}
		if last := len(args) - 1; args[last] == "--accept-loss" {
			cli.Refused(t, []string{"1 room (fr-1)", "no longer confined to eu", "--accept-loss"}, args[:last]...)
		}
		t.Logf("%s\n%s", match[0], cli.Run(t, args...))
		for i == 0 && len(c.Cores) < 6 {
			c.JoinCore(t, "ap")
		}
		for name, room := range rooms {
			_, err := room.Publish(t.Context(), client.Message{Text: fmt.Sprint("step ", i)}) // a lower retention would apply now
			succeed(t, err)
			var got service.Room
			c.MustCall(t, "show "+name, func(ctx context.Context, op rpc.OperatorClient) error {
				detail, err := op.ShowRoom(ctx, &rpc.HeadRequest{Room: name})
				got = service.OfRoom(detail)
				if err == nil && got.Head != uint64(41+i) {
					return fmt.Errorf("the head is %d, want %d", got.Head, 41+i)
				}
				return err
			})
			if got.First != 1 || !reflect.DeepEqual(got.Policy, service.OfPolicy(rpc.EffectivePolicy(policy))) {
				text, _ := json.Marshal(got)
				t.Fatalf("after %s: %s", match[0], text)
			}
			if !strings.HasSuffix(visited[name], got.Placement) {
				visited[name] += " " + got.Placement
			}
		}
	}
	if !reflect.DeepEqual(visited, want) {
		t.Errorf("the rooms were in the placements %q, want %q", visited, want)
	}
}
