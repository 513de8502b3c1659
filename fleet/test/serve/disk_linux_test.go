package serve

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestServerOutlivesAFullDisk(t *testing.T) {
	need.Tier(t, need.Slow)
	need.Root(t, "to mount a file system")
	t.Parallel()
	disk := t.TempDir()
	succeed(t, unix.Mount("tmpfs", disk, "tmpfs", 0, "size=128m"))
	t.Cleanup(func() { succeed(t, unix.Unmount(disk, unix.MNT_DETACH)) })

	// With this file, the disk has some space left even when it counts as full.
	succeed(t, os.WriteFile(filepath.Join(disk, "other"), make([]byte, 32<<20), 0o600))
	leaveFree := func(percent uint64) {
		var fs unix.Statfs_t
		succeed(t, unix.Statfs(disk, &fs))
		blocks := (fs.Blocks - fs.Bfree) * 100 / (100 - percent)
		succeed(t, unix.Mount("tmpfs", disk, "tmpfs", unix.MS_REMOUNT, fmt.Sprint("nr_blocks=", blocks)))
	}

	a := newHost(t, "a")
	a.Env = append(a.Env, "BARRAGE_DATA="+filepath.Join(disk, "data"), "TMPDIR="+disk)
	token := a.start().userToken()
	a.publish(token, "first", stored)

	leaveFree(13)
	for _, target := range []string{disk + "/backups/", "http://" + a.http + "/spooled"} {
		if _, err := a.try("core", "backup", "--out", target); err == nil || !strings.Contains(err.Error(), "too full") {
			t.Errorf("backup to %s: got %v, want a refusal for lack of space", target, err)
		}
	}

	leaveFree(2)
	a.await("stopped voting", a.log)
	leaveFree(80)
	a.publish(token, "after-the-stop", stored)

	a.Kill()
	leaveFree(0)
	a.Start(t)
	a.await("this node starts by itself", a.log)
	leaveFree(80)
	a.publish(token, "after-the-wait", stored)
	a.prints("first", "room", "history", "lobby")
}
