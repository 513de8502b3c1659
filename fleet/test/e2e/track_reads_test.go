package e2e

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/ops/proc"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
)

// BenchmarkTrackReads measures core's CPU time for reads of a two-hour video, here and in the last release.
func BenchmarkTrackReads(b *testing.B) {
	last := releases[len(releases)-1]
	b.Run("current", func(b *testing.B) { measureTrackReads(b, rig.Binary(b)) })
	b.Run(last.name, func(b *testing.B) { measureTrackReads(b, last.asShipped().program(b)) })
}

const videoSegments = 60

type trackSite struct {
	b               *testing.B
	core            *rig.Process
	web, api, token string
	failed          atomic.Int64 // reads
}

func measureTrackReads(b *testing.B, program string) {
	c := rig.NewCluster(b, program)
	s := &trackSite{b: b, core: c.AddCore(b, "c1", "--bootstrap"), web: rig.FreeAddress(b), api: rig.FreeAddress(b), token: serviceToken(b, c)}
	rig.Launch(b, s.core, c.NewEdge(b, "e1", c.Addresses, "--listen-http", s.web, "--listen-api", s.api))
	c.SetPolicies(b, &rpc.Policy{Pattern: "*", Track: rpc.TrackPublic})
	await.True(b, "the edge has the policy", func() bool { return s.comment("probe", 0) })
	for room, n := range map[string]int{"100k": 100_000, "1M": 1_000_000} {
		out, err := exec.CommandContext(b.Context(), program, "track", "import", room, commentsFile(b, n), "--server", "http://"+s.api, "--token", s.token).CombinedOutput()
		if err != nil {
			b.Fatalf("%v: %s", err, out)
		}
	}
	s.awaitIdle()

	each := func(name string, n int, read func(i int)) {
		b.ReportMetric(s.cpuMS(func() {
			for i := range n {
				read(i)
			}
		})/float64(n), name+"-CPU-ms")
	}
	for _, room := range []string{"100k", "1M"} { // another max avoids the edge's cache
		each(room+"-first-segment", videoSegments, func(i int) { s.segment(room, i, 1000) })
		each(room+"-segment", videoSegments, func(i int) { s.segment(room, i, 1001) })
		each(room+"-dplayer", 20, func(i int) { s.get(fmt.Sprintf("dplayer/v3/?id=%s&max=%d", room, 990+i)) })
	}
	b.ReportMetric(s.cpuMS(func() { s.watch("1M", false) }), "viewers-CPU-ms")
	b.ReportMetric(s.cpuMS(func() { s.watch("1M", true) }), "viewers-and-comments-CPU-ms")
	b.ReportMetric(float64(s.failed.Load()), "failed-reads")

	s.core.Stop(time.Minute)
	rig.Launch(b, s.core)
	await.True(b, "the edge has reconnected", func() bool { return s.comment("probe", int(time.Now().UnixMilli()%1e8)) })
	s.awaitIdle()
	for _, room := range []string{"100k", "1M"} {
		each(room+"-first-dplayer", 1, func(int) { s.get("dplayer/v3/?max=989&id=" + room) })
	}
}

func (s *trackSite) awaitIdle() {
	await.True(s.b, "compactions have ended", func() bool { return s.cpuMS(func() { time.Sleep(3 * time.Second) }) < 45 })
}

// watch sends the requests of 2,400 viewers for 15 s. Each new comment is in another segment.
func (s *trackSite) watch(room string, withComments bool) {
	const perSecond = 20
	var requests sync.WaitGroup
	defer requests.Wait()
	tick := time.Tick(time.Second / perSecond)
	for i := range 15 * perSecond {
		<-tick
		if withComments && i%perSecond == 0 && !s.comment(room, i/perSecond*400_000) {
			s.b.Error("a comment was refused")
		}
		requests.Go(func() { s.segment(room, i%videoSegments, 1000) })
	}
}

func (s *trackSite) cpuMS(f func()) float64 {
	before, err := proc.Read([]int{s.core.PID()})
	succeed(s.b, err)
	f()
	after, err := proc.Read([]int{s.core.PID()})
	succeed(s.b, err)
	return (after.CPU - before.CPU).Seconds() * 1000
}

func (s *trackSite) comment(room string, atMS int) bool {
	body := fmt.Sprintf(`{"comments":[{"at_ms":%d,"text":"new","user":"ann"}]}`, atMS)
	a, err := rig.Send(s.b.Context(), http.MethodPost, "http://"+s.api+"/v1/rooms/"+room+"/comments", body, "Authorization", "Bearer "+s.token)
	return err == nil && strings.Contains(a.Body, `"imported":1`)
}

func (s *trackSite) segment(room string, i, limit int) {
	s.get(fmt.Sprintf("%s/comments?from_ms=%d&to_ms=%d&max=%d", room, i*120_000, (i+1)*120_000, limit))
}

func (s *trackSite) get(path string) {
	if body, err := rig.Fetch(s.b.Context(), "http://"+s.web+"/v1/tracks/"+path); err != nil || !strings.Contains(body, "前方高能") {
		s.failed.Add(1)
	}
}
