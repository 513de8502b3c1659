//go:build linux

package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

const (
	backupRunbook  = "../../../docs/runbooks/backup-too-old.md"
	restoreRunbook = "../../../docs/runbooks/restore-on-kubernetes.md"
)

// recovers loses all volumes of core, and follows the runbook. The message and the word list
// of servesBackEnd are in a scheduled backup. A ban is only in a later one of the settings.
func (f *fleet) recovers() {
	const inEU = "kubectl --context eu-1 -n barrage "
	f.follow(asOperator)
	f.pulls()
	f.within(4*time.Minute, "the schedule has taken a backup", func() bool {
		return f.read("eu", "/apis/batch/v1/namespaces/barrage/cronjobs/backup", "{.status.lastSuccessfulTime}") != ""
	})
	// From now on, the wall clock must not decide what is saved.
	f.sh(inEU + `patch cronjob backup backup-settings --field-manager=flux -p '{"spec":{"suspend":true}}'`)
	f.sh(inEU + "delete jobs --all --cascade=foreground")
	f.sh("barrage room ban lobby mallory")
	for _, c := range readTutorial(f.t, backupRunbook) {
		f.sh(strings.Replace(c.text, "cronjob/backup", "cronjob/backup-settings", 1))
	}
	read := "curl -sSN --cacert ../keys/public/ca.crt https://us.example.com/v1/rooms/lobby/events?token=" + f.token("eve", "chat")
	reader := f.serve(read)
	carol := f.token("carol", "chat")
	f.lobby(carol, `-d '{"text": "in no backup"}'`)
	f.wait("the reader has the last message", func() bool { return strings.Contains(reader(), "in no backup") })
	ids := regexp.MustCompile(`(?m)^id: (.+)$`).FindAllStringSubmatch(reader(), -1)

	f.step("all volumes lost", func() { f.losesVolumes(f.regions()...) })
	f.step("restored", func() { f.follow("Restore") })

	f.hasMembers("core-ap-1-0 core-eu-1-0 core-us-1-0", "")
	if got := f.lobby(carol, ""); strings.Count(got, masked) != 1 || strings.Contains(got, "in no backup") {
		f.t.Errorf("the history is not that of the backup: %s", got)
	}
	if got := f.lobby(f.token("mallory", "chat"), `-d '{"text": "hello"}'`); !strings.Contains(got, "banned") {
		f.t.Errorf("a banned user publishes: %s", got)
	}
	// An edge without core ends its streams. The reader resumes as a browser does.
	reader = f.serve(read + " -H 'Last-Event-ID: " + ids[len(ids)-1][1] + "'")
	f.lobby(carol, `-d '{"text": "gadzooks, we are back"}'`)
	f.wait("the reader has a gap, and then a masked message", func() bool {
		_, after, _ := strings.Cut(reader(), "event: gap")
		return strings.Contains(after, "********, we are back")
	})
	if got := f.sh("barrage filter status"); !strings.Contains(got, "default") { // edges might only remember it
		f.t.Errorf("core has no word list: %s", got)
	}
	f.underLoad("a backup of the restored fleet", func() { f.follow("Take a backup now") })
}

// losesVolumes destroys the volumes of all core nodes, and waits until they are ready on empty ones.
func (f *fleet) losesVolumes(regions ...string) {
	f.t.Helper()
	const core = "app.kubernetes.io/name=core"
	var folders []string
	for _, r := range regions {
		for volume := range strings.FieldsSeq(f.read(r, claims+ofCore, "{.items[*].spec.volumeName}")) {
			folders = append(folders, filepath.Join(f.located().disks(), r, volume))
		}
	}
	f.sh("ls -d " + strings.Join(folders, " "))
	for _, kind := range []string{"pvc", "pod"} { // all pods stop together, so that none is copied from
		for _, r := range regions {
			f.kubectl(r, "", "-n", "barrage", "delete", kind, "-l", core, "--wait=false", "--now")
		}
	}
	for _, folder := range folders {
		f.wait(folder+" is gone", func() bool {
			_, err := os.Stat(folder)
			return errors.Is(err, fs.ErrNotExist)
		})
	}
	for _, r := range regions {
		f.within(3*time.Minute, "core is ready in "+r, func() bool {
			ready := f.read(r, fleetPods+ofCore, "{.items[*].status.containerStatuses[*].ready}")
			return ready != "" && !strings.Contains(ready, "false")
		})
	}
}
