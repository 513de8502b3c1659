package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/guide"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

const dartDir = "../../../protocol/dart"

func TestLongDartKeepsPromises(t *testing.T) {
	need.Tier(t, need.Long)
	t.Parallel()
	checkPhoneFailover(t, []string{need.Program(t, "dart"), dartDir + "/test/drivers/crowd.dart"})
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
