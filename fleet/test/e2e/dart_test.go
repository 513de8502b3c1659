package e2e

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/guide"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// Publishers and read-only viewers lose an edge, the leader, the other edge, and then a whole region in a drill.
func TestLongDartKeepsPromises(t *testing.T) {
	need.Tier(t, need.Long)
	t.Parallel()
	need.Program(t, "dart")
	c := rig.StartCluster(t, rig.ClusterOptions{Regions: []string{"eu", "us", "ap"}})
	l := rig.StartLoad(t, c, rig.LoadOptions{Rooms: 2, PerRoom: 1, Interval: time.Second, Seed: seed(t)})
	crowd := startDartCrowd(t, l)
	for i := range 10 {
		crowd.join(t, fmt.Sprint("dart-", i), dartMember{room: l.Rooms[i%2], publishes: i < 6}, c.Endpoints[0], c.Endpoints[2])
	}
	stop := crowd.publish(t, 150*time.Millisecond)
	crowd.progress(t)
	for _, victim := range []*rig.Process{c.Edges[0], c.Cores[c.Leader(t)], c.Edges[1]} {
		victim.Kill()
		crowd.progress(t)
		rig.Launch(t, victim)
	}

	crowd.await(t, "are in eu", func(m *dartMember) bool { return m.region == "eu" })
	// The drill outlasts both waits below, so the clients cannot pass by waiting for its end.
	c.MustCall(t, "start a drill", func(ctx context.Context, core rpc.OperatorClient) error {
		res, err := core.StartDrill(ctx, &rpc.PutDrill{Drill: &rpc.Drill{Part: rpc.PartRegion, Name: "eu", ForMs: 120_000}})
		return cmp.Or(err, res.Err())
	})
	crowd.await(t, "move to us", func(m *dartMember) bool { return m.region == "us" })
	crowd.progress(t)
	stop()
	crowd.finish(t)
}

// The guide's dependency and program work in an empty project, with the SDK from a Git repository.
func TestLongDartGuide(t *testing.T) {
	need.Tier(t, need.Long)
	t.Parallel()
	need.Program(t, "dart")
	need.Program(t, "git")
	blocks := guide.Read(t, "../../../docs/guide/phones.md")
	repository, project := t.TempDir(), t.TempDir()
	succeed(t, os.CopyFS(filepath.Join(repository, "protocol", "dart"), os.DirFS(dartDir)))
	succeed(t, os.Mkdir(filepath.Join(project, "bin"), 0o700))
	for name, text := range map[string]string{
		"pubspec.yaml":  "name: app\nenvironment:\n  sdk: ^3.0.0\n" + strings.Replace(blocks.In("yaml")[0].Code, "URL", "file://"+repository, 1),
		"bin/chat.dart": strings.Replace(blocks.In("dart")[0].Code, "localhost:8080", startDev(t).pages[0], 1),
	} {
		succeed(t, os.WriteFile(filepath.Join(project, name), []byte(text), 0o600))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*rig.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-ec", `
		git init --quiet
		git add --all
		git -c user.name=Test -c user.email=test@example.com commit --quiet --message SDK
		cd "$0"
		dart pub get
		exec dart run bin/chat.dart`, project)
	cmd.Dir = repository
	cmd.Env = append(os.Environ(), "PUB_CACHE="+t.TempDir(), "GIT_CONFIG_GLOBAL=/dev/null", "DASH__SUPPRESS_ANALYTICS=true")
	out, err := cmd.CombinedOutput()
	succeed(t, commandError(string(out), err))
	wantText(t, string(out), " from git ", "hello from Dart\n")
}
