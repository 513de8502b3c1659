package e2e

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/history"
)

// An sseReader reads a room as a browser's EventSource behind a load balancer does: when the
// stream ends, it sends the id of its last event to the next edge. It keeps duplicates.
type sseReader struct {
	load       *rig.Load
	name, room string
	lastID     string        // owned by the reader's goroutine
	seq, count atomic.Uint64 // its last message, and the last reported number of the room's sessions
}

func startSSEReader(t *testing.T, l *rig.Load, room string, edge int) *sseReader {
	r := &sseReader{load: l, name: fmt.Sprint("wall-", edge, "-", room), room: room}
	l.History.Add(history.Event{Kind: history.Enter, Client: r.name, User: r.name, Room: room})
	var reading sync.WaitGroup
	t.Cleanup(reading.Wait)
	reading.Go(func() {
		for ; t.Context().Err() == nil; edge = (edge + 1) % rig.EdgeCount {
			if err := r.follow(t.Context(), edge); err != nil {
				t.Errorf("%s: %v", r.name, err)
				return
			}
			time.Sleep(100 * time.Millisecond) // real processes, real time
		}
	})
	return r
}

// follow reads one stream. A dead edge is not an error.
func (r *sseReader) follow(ctx context.Context, edge int) error {
	base := "http" + strings.TrimSuffix(strings.TrimPrefix(r.load.Cluster.Endpoints[2*edge], "ws"), "/ws")
	pass, err := r.load.Cluster.Token(r.name)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/rooms/"+r.room+"/events?token="+pass, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Last-Event-ID", r.lastID)
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil // the edge is dead
	}
	defer res.Body.Close()
	if kind := res.Header.Get("Content-Type"); res.StatusCode != http.StatusOK || kind != "text/event-stream" {
		return fmt.Errorf("the edge answers %s with %q", res.Status, kind)
	}
	lines, fields, announced := bufio.NewScanner(res.Body), map[string]string{}, false
	for lines.Scan() {
		if lines.Text() != "" {
			name, value, _ := strings.Cut(lines.Text(), ": ")
			fields[name] = value
			continue
		}
		if err := r.take(fields); err != nil {
			return err
		}
		announced = fields["retry"] != ""
		clear(fields)
	}
	if lines.Err() == nil && !announced && ctx.Err() == nil { // would happen if the listener's request timeout of 15 s applied to streams
		return errors.New("a running edge ended the stream without a reason")
	}
	return nil
}

func (r *sseReader) take(fields map[string]string) error {
	if id, has := fields["id"]; has {
		r.lastID = id
	}
	if fields["data"] == "" {
		return nil
	}
	var data struct {
		Seq, First, Last, Members uint64
		Text, Reason              string
	}
	if err := json.Unmarshal([]byte(fields["data"]), &data); err != nil {
		return fmt.Errorf("read %v: %w", fields, err)
	}
	epoch, _, _ := strings.Cut(r.lastID, ".")
	switch fields["event"] {
	case "":
		r.load.History.Add(history.Event{Kind: history.Deliver, Client: r.name, Room: r.room, Epoch: epoch, Seq: data.Seq, ID: data.Text})
		r.seq.Store(data.Seq)
	case "gap":
		r.load.History.Add(history.Event{Kind: history.Gap, Client: r.name, Room: r.room, Epoch: epoch, First: data.First, Last: data.Last, Reason: data.Reason})
	case "joined", "presence":
		r.count.Store(data.Members)
	}
	return nil
}

func (r *sseReader) reached(seq uint64) error {
	if at := r.seq.Load(); at < seq {
		return fmt.Errorf("%s is at %d of %d", r.name, at, seq)
	}
	return nil
}
