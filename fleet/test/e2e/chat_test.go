package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

// chatTime bounds all scenarios in one browser, on a busy machine.
const chatTime = 2 * scriptTime

func TestChatElementInChromium(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	node := browser(t)
	scriptWithin(t, chatTime, node, compileChatTest(t), "chromium", rig.Binary(t))
}

func TestChatElementInFirefox(t *testing.T) {
	need.Tier(t, need.Long)
	t.Parallel()
	node := need.Program(t, "node")
	firefox := need.Program(t, "firefox")
	scriptWithin(t, chatTime, "env", "FIREFOX="+firefox, node, compileChatTest(t), "firefox", rig.Binary(t))
}

// compileChatTest bundles web/chat/main.ts next to the packages that it imports, and returns its path.
func compileChatTest(t *testing.T) string {
	t.Helper()
	need.NPM(t, webDir)
	path := tempfile.Write(t, "chat.mjs", compileTypeScript(t, "../"+webDir+"/chat/main.ts"))

	modules, err := filepath.Abs(filepath.Join(webDir, "node_modules"))
	succeed(t, err)
	succeed(t, os.Symlink(modules, filepath.Join(filepath.Dir(path), "node_modules")))
	return path
}
