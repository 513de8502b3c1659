package rollout

import (
	"strings"
	"testing"
	"time"
)

func TestEditOfMovedClusterHoldsRollout(t *testing.T) {
	url := remote(t)
	now := time.Now()
	j := job(t, url, "v2", &world{})
	j.Now = func() time.Time { return now }

	expectStep := func(want string) {
		t.Helper()
		if err := j.Repo.Fetch(t.Context()); err != nil {
			t.Fatal(err)
		}
		waits, err := j.Step(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(waits, want) {
			t.Fatalf("got %q, want %q", waits, want)
		}
	}
	expectStep("moved to v2")

	// The message names the edit, and not the newest commit.
	edit := byHand(t, url, folder("eu-1")+"/a.yaml", "v2 with more memory\n", "")
	byHand(t, url, "README.md", "unrelated\n", "")
	held := "commit " + short(edit) + " has changed the files of its wave"
	expectStep(held)

	// The edit is no evidence against the version, however long it stays.
	now = now.Add(2 * j.Timeout)
	expectStep(held)

	byHand(t, url, folder("eu-1")+"/a.yaml", "v2\n", "")
	expectStep("wave 1 is healthy")
}
