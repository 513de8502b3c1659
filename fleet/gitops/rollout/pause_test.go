package rollout

import (
	"errors"
	"strings"
	"testing"
)

func TestOtherSpellingsPause(t *testing.T) {
	for _, name := range []string{"paused.txt", "PAUSED", "paused.md", "Paused.TXT", "paused/.keep", "PAUSED/why.txt"} {
		t.Run(name, func(t *testing.T) {
			url := remote(t)
			byHand(t, url, "fleet/"+name, "a match is on", "")
			r := clone(t, url, "")

			entry, _, _ := strings.Cut(name, "/")
			if why := r.Paused(); !strings.Contains(why, "fleet/"+entry) {
				t.Fatalf("got the reason %q, want one that names fleet/%s", why, entry)
			}

			if _, err := r.Resume(t.Context()); err != nil {
				t.Fatal(err)
			}
			if why := r.Paused(); why != "" {
				t.Errorf("after resume, got the reason %q, want none", why)
			}
		})
	}
}

func TestResumeEndsEveryPause(t *testing.T) {
	url := remote(t)
	byHand(t, url, "fleet/paused.txt", "a match is on", "")
	byHand(t, url, PausedFile, "another match is on", "")
	r := clone(t, url, "")

	if _, err := r.Resume(t.Context()); err != nil {
		t.Fatal(err)
	}

	if why := r.Paused(); why != "" {
		t.Errorf("got the reason %q, want none", why)
	}
}

func TestOwnFilesDoNotPause(t *testing.T) {
	url := remote(t)
	for _, name := range []string{"README.md", "pause", "pause.md", "pause.sh", "paused.off", "how-to-pause.md", "notes/paused"} {
		byHand(t, url, "fleet/"+name, "ours", "")
	}
	r := clone(t, url, "")

	if why := r.Paused(); why != "" {
		t.Errorf("got the reason %q, want none", why)
	}
	if _, err := r.Resume(t.Context()); !errors.Is(err, ErrNothing) {
		t.Errorf("resume: got %v, want %v", err, ErrNothing)
	}
}
