package dev

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/federation/cmd/placement"
	rooms "github.com/barrage-im/barrage/federation/cmd/room"
	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestRoomsHaveTheHomeOfTheirPrefix(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	dev := launch(t, "--regions", "eu,us,ap", "--delay", "1ms")
	room, err := dial(t, dev.hosts()[1], "Ann").Join(t.Context(), "ap-lobby", client.JoinOptions{}, client.Events{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := room.Publish(t.Context(), client.Message{Text: "hello"}); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := placement.Command().Run(t.Context(), append([]string{"show", "ap", "--wait", "--timeout", "1m", "--json"}, dev.shell(t).flags...), &out, io.Discard); err != nil {
		t.Fatal(err)
	}
	var ap service.Placement
	if err := json.Unmarshal([]byte(out.String()), &ap); err != nil || len(ap.Details) != 1 || ap.Details[0].Leader != "core-ap" || ap.Details[0].Rooms == 0 {
		t.Errorf("ap-lobby is not led in ap: %v\n%s", err, &out)
	}
	policies := filepath.Join(t.TempDir(), "policies.yaml")
	if err := os.WriteFile(policies, []byte("policies: [{pattern: 'jp-*', placement: ap}, {pattern: 'ap-*', placement: ap}, {pattern: 'eu-*', placement: eu}, {pattern: 'us-*', placement: us}]"), 0o600); err != nil {
		t.Fatal(err)
	}

	// The file drops the policy for tracks. That counts as a loss unless every shard reports in time that it has none.
	set := "policy set " + policies + " --accept-loss"
	for _, c := range [][2]string{
		{set + " --dry-run", "nothing was changed rooms of"},
		{set + " --dry-run", "never merged"},
		{"policy show", "pattern: 'bench-*'"}, // the old ones
		{"show ap-lobby", "placement ap home ap"},
		{set, "follow the move with barrage placement show ap --wait"},
		{"policy history", "VERSION TIME POLICIES ACTOR 0 - 0 - 1 "},
		{"policy diff", `added "jp-*" (position 1) placement: unset -> "ap"`},
		{"policy diff 2 2", "no difference"},
		{"policy show 1", "version: 2 policies: - pattern: 'bench-*'"},
	} {
		out.Reset()
		err := rooms.Command().Run(t.Context(), append(strings.Fields(c[0]), dev.shell(t).flags...), &out, io.Discard)
		if err != nil || !strings.Contains(strings.Join(strings.Fields(out.String()), " "), c[1]) {
			t.Errorf("room %s: %v, want %q in\n%s", c[0], err, c[1], &out)
		}
	}
	for name, home := range map[string]string{"ap-lobby": "ap", "lobby": "eu"} {
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+dev.hosts()[1]+"/dev/home?room="+name, nil)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		var got struct{ Home string }
		if err := json.NewDecoder(response.Body).Decode(&got); err != nil || got.Home != home {
			t.Errorf("the page shows the home %q for %s: %v", got.Home, name, err)
		}
		_ = response.Body.Close()
	}
}
