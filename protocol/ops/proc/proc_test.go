package proc

import "testing"

func TestParseRollup(t *testing.T) {
	rss, err := parseRollup([]byte("00400000-7fff [rollup]\nAnonymous:   2048 kB\nPss:  1 kB\n"))
	if err != nil || rss != 2<<20 {
		t.Errorf("got %d, %v; want 2 MiB", rss, err)
	}
	if _, err := parseRollup([]byte("Pss: 1 kB\n")); err == nil {
		t.Error("a rollup without the line Anonymous was accepted")
	}
}
