package dev

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/format/comments"
)

var trackSize = flag.Int("track-size", 1_000_000, "comments in the track of BenchmarkTrackSegment")

// BenchmarkTrackSegment fills a track, and prints the size of a viewer's first request. Then it compares the server's CPU
// time for that request with that of http.FileServer for the same bytes.
//
//	go test ./fleet/dev -run '^$' -bench TrackSegment -benchtime 20x
func BenchmarkTrackSegment(b *testing.B) {
	const path, requests = "/v1/tracks/film:long/comments", 500 // of each server in one iteration
	v := startVideoSite(b)
	fillTrack(v, "film:long", *trackSize)
	began := time.Now()
	first := v.do(http.MethodGet, v.edge+path, "", "Accept-Encoding", "gzip")
	uncached := time.Since(began)
	v.want(v.do(http.MethodGet, v.edge+path, ""), 200, fmt.Sprintf(`"total":%d,`, *trackSize))

	dir := b.TempDir()
	v.must(os.WriteFile(filepath.Join(dir, "comments.json"), []byte(first.body), 0o600))
	files := httptest.NewServer(http.FileServer(http.Dir(dir)))
	defer files.Close()
	var edge, file time.Duration
	for b.Loop() {
		edge += serverCPU(v, v.edge, path, requests, len(first.body))
		file += serverCPU(v, files.URL, "/comments.json", requests, len(first.body))
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(len(first.body))/1000, "kB-first-request")
	b.ReportMetric(uncached.Seconds()*1000, "ms-uncached")
	b.ReportMetric(float64(edge.Microseconds())/float64(b.N*requests), "edge-cpu-µs/request")
	b.ReportMetric(float64(file.Microseconds())/float64(b.N*requests), "file-cpu-µs/request")
	b.ReportMetric(float64(edge)/float64(file), "edge/file")
	for _, route := range []string{"dplayer/v3/?id=film:long", "film:long/comments.xml"} {
		b.Logf("%s: %d bytes compressed", route, len(v.get(route, "Accept-Encoding", "gzip").body))
	}
}

// serverCPU returns the CPU time of the process for some requests, less that of the client. The client blocks a thread
// of its own, so that all its work is on that thread.
func serverCPU(v videoSite, server, path string, requests, size int) time.Duration {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	host := strings.TrimPrefix(server, "http://")
	conn, err := new(net.Dialer).DialContext(v.Context(), "tcp", host)
	v.must(err)
	raw, err := conn.(*net.TCPConn).SyscallConn()
	v.must(err)
	var fd int
	var failed error
	v.must(raw.Control(func(original uintptr) { fd, failed = syscall.Dup(int(original)) }))
	v.must(failed)
	v.must(conn.Close()) // takes the socket out of Go's poller
	v.must(syscall.SetNonblock(fd, false))
	socket := os.NewFile(uintptr(fd), "socket")
	defer socket.Close()

	others := func() time.Duration {
		var process, thread syscall.Rusage
		v.must(syscall.Getrusage(syscall.RUSAGE_THREAD, &thread))
		v.must(syscall.Getrusage(syscall.RUSAGE_SELF, &process))
		return time.Duration(process.Utime.Nano() + process.Stime.Nano() - thread.Utime.Nano() - thread.Stime.Nano())
	}
	request := "GET " + path + " HTTP/1.1\r\nHost: " + host + "\r\nOrigin: " + sitePage + "\r\nAccept-Encoding: gzip\r\n\r\n"
	in, before := bufio.NewReaderSize(socket, 256<<10), others()
	for range requests {
		_, err := socket.WriteString(request)
		v.must(err)
		res, err := http.ReadResponse(in, nil)
		v.must(err)
		if n, err := io.Copy(io.Discard, res.Body); res.Body.Close() != nil || err != nil || n != int64(size) {
			v.Fatalf("%s: %d bytes of %d, %v", res.Status, n, size, err)
		}
	}
	return others() - before
}

// fillTrack imports comments on two hours of video. Each has 2 to 30 Chinese characters, drawn from 3,000 by Zipf's law,
// and one of 200,000 authors. Real comments repeat each other, so they compress better than these.
func fillTrack(v videoSite, room string, n int) {
	random := rand.New(rand.NewPCG(1, 2))
	characters := rand.NewZipf(random, 1.05, 8, 2999)
	for done := 0; done < n; {
		batch := make([]comments.Comment, min(n-done, comments.MaxBatch))
		for i := range batch {
			text := make([]rune, 2+min(int(random.ExpFloat64()*9), 28))
			for k := range text {
				text[k] = 0x4e00 + rune(characters.Uint64()*7919%20000)
			}
			batch[i] = comments.Comment{AtMS: random.Uint32N(7_200_000), Text: string(text), User: fmt.Sprint("u", random.IntN(200_000)), ID: fmt.Sprint(done + i)}
			batch[i].WrittenMS = 1_600_000_000_000 + random.Int64N(1e11)
			if random.IntN(5) == 0 {
				batch[i].Mode, batch[i].Color = "top", fmt.Sprintf("#%06x", random.IntN(16)*0x0f1e2d)
			}
		}
		for len(batch) > 0 {
			body, err := json.Marshal(map[string]any{"comments": batch})
			v.must(err)
			var result struct {
				Done    int
				Stopped struct{ Name string }
			}
			v.must(json.Unmarshal([]byte(v.backEnd("/rooms/"+room+"/comments", string(body)).body), &result))
			batch, done = batch[result.Done:], done+result.Done
			if result.Stopped.Name == "room_full" {
				v.Fatalf("the track is full after %d comments", done)
			}
		}
	}
}
