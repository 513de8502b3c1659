package serve

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/fleet/test/rig/link"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/ports"
)

const backupEvery = 2 * time.Second

// startCluster starts the first machine, and joins the others.
func startCluster(first *host, others ...*host) {
	first.start()
	for _, h := range others {
		h.start("--join", first.run("serve", "invite"))
	}
	first.prints("any one core node", "status")
}

// wantOneSchedule waits for six more backups in a folder. Three schedules would give three in each interval. Two slow ones may be doubled.
func wantOneSchedule(h *host, folder string) {
	h.t.Helper()
	before := len(backupsIn(h.t, folder))
	h.awaitBackups(folder, before+6)

	files := backupsIn(h.t, folder)[before:]
	timeOf := func(file string) time.Time { return location.Entry{Name: filepath.Base(file)}.Time() }
	if span := timeOf(files[5]).Sub(timeOf(files[0])); span < 3*backupEvery {
		h.t.Errorf("six backups cover only %s: %q", span, files)
	}
}

func (h *host) storedBackups() int { return strings.Count(h.Output(h.t), "stored a backup") }

// awaitOwnBackups waits until this machine has stored some more backups.
func (h *host) awaitOwnBackups(count int) {
	h.t.Helper()
	want := h.storedBackups() + count
	await.True(h.t, h.Name+" stores backups", func() bool { return h.storedBackups() >= want })
}

// newestTaker returns the machine that has taken the newest backup, and so would take the next one.
func newestTaker(machines ...*host) *host {
	lastBackup := func(h *host) (at time.Time) {
		if info, err := os.Stat(filepath.Join(h.dir, "last-backup")); err == nil {
			at = info.ModTime()
		}
		return at
	}
	return slices.MaxFunc(machines, func(x, y *host) int { return lastBackup(x).Compare(lastBackup(y)) })
}

// startWriteOnlyBucket starts an S3 server that allows only uploads. For each one, it creates an empty file in a folder.
func startWriteOnlyBucket(t *testing.T, folder string) (env []string) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		switch {
		case r.Method == http.MethodPut:
			w.Header().Set("ETag", `"part"`)
		case r.Method != http.MethodPost:
			http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
		case r.URL.Query().Has("uploads"):
			fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
		default:
			// Backups from the same second have the same name, and each must count.
			if err := os.WriteFile(filepath.Join(folder, path.Base(r.URL.Path)+rand.Text()), nil, 0o600); err != nil {
				t.Error(err)
			}
			fmt.Fprint(w, "<CompleteMultipartUploadResult><Bucket>backups</Bucket></CompleteMultipartUploadResult>")
		}
	}))
	t.Cleanup(server.Close)

	return []string{
		"AWS_ENDPOINT_URL_S3=" + server.URL, "AWS_REGION=us-east-1", "AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test",
		"AWS_SESSION_TOKEN=", "AWS_EC2_METADATA_DISABLED=true",
	}
}

func TestMachinesShareOneScheduleInAWriteOnlyBucket(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	uploads := t.TempDir()
	env := startWriteOnlyBucket(t, uploads)
	machine := func(name string) *host {
		h := newHost(t, name, "--backup-to", "s3://backups/chat/", "--backup-every", backupEvery.String(), "--backup-keep", "0")
		h.Env = append(h.Env, env...)
		return h
	}
	a, b, c := machine("a"), machine("b"), machine("c")
	startCluster(a, b, c)

	// Each machine proves once that its credentials work.
	b.await("stored a backup", b.log)
	c.await("stored a backup", c.log)
	wantOneSchedule(a, uploads)

	// The cluster also records backups to other places. They must not replace those in the bucket.
	want := len(backupsIn(t, uploads)) + 2
	await.True(t, "the bucket gets backups beside those by hand", func() bool {
		b.run("core", "backup", "--out", filepath.Join(t.TempDir(), "by-hand"))
		return len(backupsIn(t, uploads)) >= want
	})

	a.Kill()
	wantOneSchedule(b, uploads)
}

// A cable carries one machine's connections to the core port of another.
type cable struct {
	from, to *host
	address  string
	cut      func()
}

func (c *cable) plug(t *testing.T) {
	ports.AwaitFree(t, c.address)
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", c.address)
	succeed(t, err)

	ctx, cancel := context.WithCancel(t.Context())
	var forwarding sync.WaitGroup
	forwarding.Go(func() { link.New(0).Forward(ctx, listener, c.to.core) })
	c.cut = func() {
		cancel()
		forwarding.Wait()
	}
	t.Cleanup(c.cut)
}

// connectByCables makes machines reach each other only through cables. Call it before they start.
func connectByCables(t *testing.T, machines ...*host) (cables []*cable) {
	for _, from := range machines {
		var overrides []string
		for _, to := range machines {
			if from == to {
				continue
			}
			c := &cable{from: from, to: to, address: rig.FreeAddress(t)}
			c.plug(t)
			cables = append(cables, c)
			overrides = append(overrides, to.core+"="+c.address)
		}
		from.flags = append(from.flags, "--core-dial", strings.Join(overrides, ","))
	}
	return cables
}

func TestMachinesShareOneSchedule(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	folder := t.TempDir()
	machine := func(name string) *host {
		return newHost(t, name, "--backup-to", folder, "--backup-every", backupEvery.String(), "--backup-keep", "0")
	}
	machines := []*host{machine("a"), machine("b"), machine("c")}
	cables := connectByCables(t, machines...)
	startCluster(machines[0], machines[1:]...)

	// The machine that takes the backups loses the others, but still reaches the folder. Only a backup stored by it could prune.
	isolated := newestTaker(machines...)
	cables = slices.DeleteFunc(cables, func(c *cable) bool { return c.from != isolated && c.to != isolated })
	for _, c := range cables {
		c.cut()
	}
	isolated.awaitBackups(folder, len(backupsIn(t, folder))+2) // the first may have begun before
	before := isolated.storedBackups()
	isolated.awaitBackups(folder, len(backupsIn(t, folder))+2)
	if got := isolated.storedBackups() - before; got > 0 {
		t.Errorf("%s has stored %d backups without a quorum", isolated.Name, got)
	}

	for _, c := range cables {
		c.plug(t)
	}
	wantOneSchedule(isolated, folder)
	isolated.prints("no problems", "status")

	newestTaker(machines...).Kill()
	isolated.awaitBackups(folder, len(backupsIn(t, folder))+2)
}

func TestGuardsOutlastTheMachineThatDiffers(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	folder := t.TempDir()
	machine := func(name string, flags ...string) *host {
		return newHost(t, name, append(flags, "--backup-to", folder, "--backup-every", "1s")...)
	}
	a := machine("a", "--backup-keep", "100", "--backup-encrypt-to", recipient).start()
	keepsFewer := machine("b", "--backup-keep", "1", "--backup-encrypt-to", recipient)
	lacksKey := machine("c", "--backup-keep", "100")
	for _, h := range []*host{keepsFewer, lacksKey} {
		h.start("--join", a.run("serve", "invite"), "--join-force")
		h.await(`"100"`, func() (string, error) {
			text, err := os.ReadFile(filepath.Join(h.dir, "core", "peer-settings.json"))
			return string(text), err
		})
	}
	a.prints("any one core node", "status")
	before := backupsIn(t, folder)

	// After a restart, only their files tell the two about the machine that is down.
	for _, h := range []*host{a, keepsFewer, lacksKey} {
		h.Kill()
	}
	rig.Launch(t, keepsFewer.with(), lacksKey.with())
	keepsFewer.awaitOwnBackups(3)

	after := backupsIn(t, folder)
	for _, file := range before {
		if !slices.Contains(after, file) {
			t.Errorf("%s was deleted", file)
		}
	}
	for _, file := range after {
		if !isEncrypted(t, file) {
			t.Errorf("%s is readable", file)
		}
	}
}

func TestReturningMachineLearnsWhatItHasMissed(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	folder := t.TempDir()
	machine := func(name string) *host { return newHost(t, name, "--backup-to", folder, "--backup-every", "1s") }
	changed := machine("a")
	witness := machine("b")
	absent := machine("c")
	startCluster(changed, witness, absent)

	absent.Kill()
	changed.Stop(rig.Timeout)
	changed.start("--backup-encrypt-to", recipient)
	witness.await("stores no backups, because a encrypts them", witness.log)
	changed.Stop(rig.Timeout) // unlike a kill, this withdraws its report at once
	before := absent.storedBackups()

	absent.start()

	absent.await("stores no backups, because a encrypts them", absent.log)
	if stored := absent.storedBackups() - before; stored > 0 {
		t.Errorf("the machine that has returned has stored %d readable backups", stored)
	}
}
