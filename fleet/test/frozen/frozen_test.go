package frozen

import (
	"archive/zip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/testkit/await"
)

var (
	// volatile matches differences that describe the running processes, not the data.
	volatile = regexp.MustCompile(strings.Join([]string{
		`^filter status \.edges`,
		`^placement list \S+\.bytes = `,
		`^webhook list \S+\.public_key = `,     // derived from federation's secret
		`^event list \.\d+\.next`,              // depends on today's date
		`^room list \S+\.(created|active) = `,  // shifted by the downtime, which a shard has not counted yet
		`^room list \S+\.recovery_point_ms = `, // the age of the last backup
		`^room audit [^=]*\.summary = `,        // worded by the command
	}, "|"))
	// renewed matches what a restore changes on purpose.
	renewed = regexp.MustCompile(`\.epoch = `)
)

func TestFrozenReleases(t *testing.T) {
	if *freezeVersion != "" {
		freeze(t, *freezeBinary, filepath.Join("testdata", *freezeVersion))
	}
	releases, err := filepath.Glob("testdata/*.*.*")
	if len(releases) == 0 {
		t.Fatalf("testdata has no releases: %v", err)
	}
	for _, release := range releases {
		t.Run(filepath.Base(release)+"/directory", func(t *testing.T) {
			archive, err := zip.OpenReader(filepath.Join(release, "data.zip"))
			check(t, err)
			defer archive.Close()
			data := t.TempDir()
			check(t, os.CopyFS(data, archive))
			verify(t, release, data, volatile)
		})
		t.Run(filepath.Base(release)+"/backup", func(t *testing.T) {
			data := t.TempDir()
			workingTree(t).run("core restore --yes --node "+nodeName, "--from", filepath.Join(release, "all.backup"), "--data", data)
			verify(t, release, data, volatile, renewed)
		})
	}
}

// verify serves a data directory, compares it with the release's report, and writes to it.
func verify(t *testing.T, release, data string, ignored ...*regexp.Regexp) {
	text, err := os.ReadFile(filepath.Join(release, "report.json"))
	check(t, err)
	want := decode[report](t, text)
	c := startCluster(t, data, filepath.Join(release, "filter.pub"), time.Since(want.Time))
	for query, response := range want.Responses {
		got := c.query(query)
		if records, ok := got.([]any); ok && query == "room audit" { // this start has appended records
			got = records[:min(len(records), len(response.([]any)))]
		}
		lines := diff(query+" ", got, response)
		for _, pattern := range ignored {
			lines = slices.DeleteFunc(lines, pattern.MatchString)
		}
		for _, line := range lines {
			t.Error(line)
		}
	}

	await.True(t, "the edge applies the stored word list", func() bool {
		_, response := c.try("POST /v1/rooms/filtered/messages", `{"text": "zounds"}`)
		return decode[struct{ Name string }](t, response).Name == "blocked"
	})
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
