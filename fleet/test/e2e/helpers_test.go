package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/history"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
	"github.com/barrage-im/barrage/protocol/token"
)

// pinned are the flags of edges in a test that measures many clients on one of them.
var pinned = []string{"--rebalance=false"}

func succeed(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// logEnds returns the last seq of each room's log in a history.
func logEnds(events []history.Event) map[string]uint64 {
	ends := map[string]uint64{}
	for _, e := range events {
		if e.Kind == history.Log {
			ends[e.Room] = e.Last
		}
	}
	return ends
}

func wantText(t *testing.T, text string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(text, want) {
			t.Errorf("does not say %q:\n%s", want, text)
		}
	}
}

// wordList is a list of words that are all treated alike.
func wordList(t *testing.T, action string, words ...string) string {
	t.Helper()
	return tempfile.Write(t, "words.txt", "%list 1\n%default severity=4 action="+action+"\n"+strings.Join(words, "\n")+"\n")
}

func commandError(out string, err error) error {
	if err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	return nil
}

// seed returns the random seed for the faults of a run: BARRAGE_SEED, or the clock. It
// reproduces the faults and their timing, but not what the cluster is doing at those moments.
func seed(t *testing.T) uint64 {
	t.Helper()
	s := uint64(time.Now().UnixNano())
	if text := os.Getenv("BARRAGE_SEED"); text != "" {
		var err error
		if s, err = strconv.ParseUint(text, 10, 64); err != nil {
			t.Fatalf("BARRAGE_SEED: %v", err)
		}
	}
	t.Logf("BARRAGE_SEED=%d", s)
	return s
}

// between is a random time in a range.
func between(source *rand.Rand, lowest, highest time.Duration) time.Duration {
	return lowest + time.Duration(source.Int64N(int64(highest-lowest)))
}

// serviceToken lets a back end publish in every room.
func serviceToken(t testing.TB, c *rig.Cluster) string {
	t.Helper()
	return c.Sign(t, "shop", token.Claims{Rooms: []token.Grant{{Pattern: "*", Verbs: []string{token.Speak}}}})
}

// reportLatencies reports the median, the 99th percentile and the maximum. The name has no spaces.
func reportLatencies(b *testing.B, name string, list []time.Duration) {
	slices.Sort(list)
	for suffix, i := range map[string]int{"-p50-ms": len(list) / 2, "-p99-ms": len(list) * 99 / 100, "-max-ms": len(list) - 1} {
		b.ReportMetric(list[i].Seconds()*1e3, name+suffix)
	}
}
