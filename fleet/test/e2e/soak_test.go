package e2e

import (
	"crypto/tls"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/certs"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

var soakMinutes = flag.String("soak-minutes", "", "how long TestSoak runs")

const (
	// A room stays for the key window after its last message, and half a minute in an edge. So the number of rooms is
	// steady before soakWarmUp ends.
	soakWarmUp = 2 * protocol.KeyWindow
	// shortestSoak leaves two minutes for each third of the series that keepsRising compares.
	shortestSoak = soakWarmUp + 6*time.Minute
	// longestSoak is how long the certificates of a test cluster are valid, less a margin.
	longestSoak = 23 * time.Hour

	soakSampleEvery = 20 * time.Second
	// samplesOfAnEdge is how long the edge that is replaced lives.
	samplesOfAnEdge = 2
)

// TestSoak is make test-soak. Users and rooms come and go all the time, and one of three edges is replaced again and
// again. The processes that stay must not keep growing.
func TestSoak(t *testing.T) {
	need.Tier(t, need.Soak)
	if *soakMinutes == "" {
		t.Skip("runs in make test-soak")
	}
	length, err := time.ParseDuration(*soakMinutes + "m")
	if err != nil || length < shortestSoak || length > longestSoak {
		t.Fatalf("MINUTES is %q; use %.0f to %.0f: the first %.0f minutes are the warm-up, and a trend needs several more",
			*soakMinutes, shortestSoak.Minutes(), longestSoak.Minutes(), soakWarmUp.Minutes())
	}
	s := startSoak(t)
	var watched []*footprint
	for _, p := range s.All() {
		watched = append(watched, &footprint{Process: p})
	}
	passing := s.startEdge(t, "passing-0", 2)
	users := startChurn(t, s)

	row := "time   users"
	for _, f := range watched {
		row += fmt.Sprintf(" %19s", f.Name)
	}
	t.Log("for each process: live heap in KB, goroutines, descriptors")
	t.Log(row)
	tick := time.NewTicker(soakSampleEvery)
	defer tick.Stop()
	for i, began := 1, time.Now(); time.Since(began) < length-time.Second; i++ {
		<-tick.C
		at := time.Since(began).Round(time.Second)
		row = fmt.Sprintf("%-6s %5d", at, users.served.Load())
		for _, f := range watched {
			row += f.sample(t, at > soakWarmUp)
		}
		t.Log(row)
		if i%samplesOfAnEdge == 0 {
			if i%(2*samplesOfAnEdge) == 0 {
				passing.Kill()
			} else {
				passing.Stop(rig.Timeout)
			}
			passing = s.startEdge(t, fmt.Sprint("passing-", i), 2)
		}
	}
	users.check(t, length)
	for _, f := range watched {
		f.check(t)
	}
}

// A soakCluster has three places for edges. Each has a wss, a QUIC and a TCP endpoint, in this order.
type soakCluster struct {
	*rig.Cluster
	places [3][]string
	tls    *tls.Config // of clients
	flags  []string    // of all edges
}

// startSoak starts the core nodes and the two edges that stay.
func startSoak(t *testing.T) *soakCluster {
	t.Helper()
	s := &soakCluster{Cluster: rig.StartCluster(t, rig.ClusterOptions{
		NoEdges: true, Env: []string{fineHeapProfile},
		CoreFlags: []string{"--storage-cache", "1MiB"}, // the default would take hours to fill
	})}
	s.TokenTTL = longestSoak + time.Hour
	s.SetPolicies(t, &rpc.Policy{Pattern: "*", RetainMessages: 100, RetainAgeMs: 30_000, IdleMs: 5000, PresenceEvents: true})
	cert, key, roots := certs.WriteSelfSigned(t, s.Dir)
	s.tls = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS13}
	s.flags = []string{
		"--listen-http=", "--listen-cert", cert, "--listen-key", key,
		"--drain", "2s", "--core-age", "1m",
		"--tails-tail-messages", "100", // the lobby's would grow for most of the soak
	}
	for i := range s.places {
		s.places[i] = []string{"wss://" + rig.FreeAddress(t), "quic://" + rig.FreeAddress(t), "tcp://" + rig.FreeAddress(t)}
	}
	s.Edges = []*rig.Process{s.startEdge(t, "e1", 0), s.startEdge(t, "e2", 1)}
	return s
}

func (s *soakCluster) startEdge(t *testing.T, name string, place int) *rig.Process {
	t.Helper()
	var args []string
	for i, listener := range []string{"--listen-https", "--listen-quic", "--listen-tcp"} {
		_, address, _ := strings.Cut(s.places[place][i], "://")
		args = append(args, listener, address)
	}
	p := s.NewEdge(t, name, rotated(s.Addresses, place), append(args, s.flags...)...)
	rig.Launch(t, p)
	return p
}

// rotated returns a copy of list that begins at first.
func rotated(list []string, first int) []string { return slices.Concat(list[first:], list[:first]) }
