package frozen

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/mod/semver"

	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

var (
	// volatile matches differences that describe the running processes, not the data.
	volatile = regexp.MustCompile(strings.Join([]string{
		`^filter status \.edges`,
		`^placement list \S+\.bytes = `,
		`^webhook list \S+\.public_key = `,     // derived from federation's secret
		`^event list \.\d+\.next`,              // depends on today's date
		`^room list \S+\.(created|active) = `,  // shifted by the downtime, which a shard does not count
		`^room list \S+\.recovery_point_ms = `, // the age of the last backup
		`^room list \S+\.recovery_source = `,   // the backup was taken after the report
		`^room audit [^=]*\.summary = `,        // worded by the command
	}, "|"))
	// renewed matches what a restore changes on purpose.
	renewed = regexp.MustCompile(`\.epoch = `)
)

func TestFrozenLastRelease(t *testing.T) {
	if *freezeVersion != "" {
		out := filepath.Join("testdata", *freezeVersion)
		freeze(t, *freezeBinary, out)
		t.Run("freeze machines", func(t *testing.T) { freezeMachines(t, executable(t, *freezeBinary), out) })
	}

	releases := releasesWith(t, "data.zip")
	verifyRelease(t, releases[len(releases)-1])
}

func TestFrozenEarlierReleases(t *testing.T) {
	need.Tier(t, need.Slow)
	releases := releasesWith(t, "data.zip")
	for _, release := range releases[:len(releases)-1] {
		verifyRelease(t, release)
	}
}

// releasesWith returns the folders of the releases that have a file, sorted by name.
func releasesWith(t *testing.T, file string) (folders []string) {
	paths, err := filepath.Glob(filepath.Join("testdata", "*", file))
	if len(paths) == 0 {
		t.Fatalf("testdata has no release with %s: %v", file, err)
	}
	for _, path := range paths {
		folders = append(folders, filepath.Dir(path))
	}
	return folders
}

func verifyRelease(t *testing.T, release string) {
	t.Run(filepath.Base(release)+"/directory", func(t *testing.T) {
		verify(t, release, unzip(t, filepath.Join(release, "data.zip")), volatile)
	})
	t.Run(filepath.Base(release)+"/backup", func(t *testing.T) {
		data := t.TempDir()
		inProcess(t).client(t).run("core restore --yes --time backup --advertise 127.0.0.1:1 --node "+nodeName, "--from", filepath.Join(release, "all.backup"), "--data", data)
		verify(t, release, data, volatile, renewed)
	})
}

// verify serves a data directory, compares it with the release's report, and writes to it.
func verify(t *testing.T, release, data string, ignored ...*regexp.Regexp) {
	text, err := os.ReadFile(filepath.Join(release, "report.json"))
	check(t, err)
	want := decode[report](t, text)
	c := startCluster(t, data, filepath.Join(release, "filter.pub"), time.Since(want.Time))
	for query, response := range want.Responses {
		lines := diff(query+" ", repeatQuery(c, query, response), response)
		for _, pattern := range ignored {
			lines = slices.DeleteFunc(lines, pattern.MatchString)
		}
		for _, line := range lines {
			t.Error(line)
		}
	}

	awaitWordList(c)
	if isAtLeast(release, "0.4.0") {
		continueLevel4(c)
	}
	if isAtLeast(release, "0.5.0") {
		continueLevel5(c)
	}
	for _, room := range chats {
		continueChat(c, room)
	}
	for _, track := range tracks {
		continueTrack(c, track)
	}
	if seq := c.publish("new", "hello"); seq != 1 {
		t.Errorf("the first message of a new room has seq %d", seq)
	}
}

// repeatQuery returns today's response to a frozen query. This start and its reads have appended
// audit records, which are left out.
func repeatQuery(c client, query string, frozen any) any {
	if !strings.HasPrefix(query, "room audit") {
		return c.query(query)
	}

	records, _ := c.query(query + " --limit 1000").([]any)
	frozenRecords, _ := frozen.([]any)
	return records[:min(len(records), len(frozenRecords))]
}

// isAtLeast reports whether the folder belongs to the given release or to a later one.
func isAtLeast(release, version string) bool {
	return semver.Compare("v"+filepath.Base(release), "v"+version) >= 0
}

func awaitWordList(c client) {
	await.True(c.t, "the edge applies the stored word list", func() bool {
		_, response := c.try("POST /v1/rooms/filtered/messages", `{"text": "zounds"}`)
		return decode[struct{ Name string }](c.t, response).Name == "blocked"
	})
}

type history struct {
	Head     int
	Messages []message
}

type message struct {
	Seq          int
	Sender, Text string
}

// continueChat checks that the stored rules still apply, and that new messages follow the old ones.
func continueChat(c client, room string) {
	t, read := c.t, "GET /v1/rooms/"+room+"/messages"
	before := decode[history](t, c.send(read, ""))

	c.member("eve").publishFails(room, "hello", "banned")
	c.member("troll").publishFails(room, "hello", "banned")
	c.as("--room *=member --user untagged").publishFails(room, "hello", "muted")
	c.member("cat").publishFails(room, "a spoiler", "blocked")
	c.decideOldest(room, "approve")
	c.member("fay").publish(room, "still here")

	want := slices.Concat(before.Messages, []message{{before.Head + 1, "ann", heldText}, {before.Head + 2, "fay", "still here"}})
	if got := decode[history](t, c.send(read, "")).Messages; !slices.Equal(got, want) {
		t.Errorf("%s has %v, want %v", room, got, want)
	}
}

// continueTrack checks that the track recognises the comments that it has, and accepts another one.
func continueTrack(c client, track string) {
	t := c.t
	if n := c.importComments(track); n != 0 {
		t.Errorf("repeating the import added %d comments to %s", n, track)
	}
	c.send("POST /v1/rooms/"+track+"/comments", `{"comments": [{"at_ms": 5000, "text": "years later", "user": "fay"}]}`)
	got := decode[struct{ Comments []message }](t, c.send("GET /v1/tracks/"+track+"/comments?to_ms=10000", "")).Comments
	if want := []message{{Seq: 2, Text: "Here it comes"}, {Seq: 6, Text: "years later"}}; !slices.Equal(got, want) {
		t.Errorf("%s begins with %v, want %v", track, got, want)
	}
}

// continueLevel4 checks that the stored locks and ranks still bind a moderator.
func continueLevel4(c client) {
	moderator := c.as("--room *=moderator --user mo")
	for request, body := range map[string]string{
		"PATCH /v1/rooms/staff:1/settings":  `{"slow_mode_ms": 1}`,
		"POST /v1/rooms/staff:1/moderation": `{"action": "retract", "seq": 1}`,
	} {
		if status, response := moderator.try(request, body); status != http.StatusForbidden {
			c.t.Errorf("%s by a moderator: got status %d, want 403: %s", request, status, response)
		}
	}

	// The same requests succeed where no lock or rank applies.
	moderator.send("PATCH /v1/rooms/staff:2/settings", `{"slow_mode_ms": 1}`)
	moderator.send("POST /v1/rooms/staff:1/moderation", `{"action": "retract", "seq": 2}`)
}

// continueLevel5 checks that what a clear has left, and the mute that was kept, still bind users.
func continueLevel5(c client) {
	for _, part := range []string{"stored", "tail"} {
		c.member("eve").publishFails("cleared:"+part, "hello", "banned")
		c.member("cat").publishFails("cleared:"+part, "a spoiler", "blocked")

		c.member("max").publishFails("moderated:"+part, "hello", "muted")
		c.member("fay").send("POST /v1/rooms/moderated:"+part+"/messages", `{"text": "years later", "reply_to": 1}`)
	}
	c.member("visitor").publishFails("new", "hello", "banned")
}
