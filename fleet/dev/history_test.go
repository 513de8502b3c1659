package dev

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	roomcmd "github.com/barrage-im/barrage/federation/cmd/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/testkit/await"
)

// testHistoryByTime is a part of TestBackEndOnTwoRegions.
func testHistoryByTime(a application) {
	c := a.connects(0, a.user("bob", protocol.RoleMember))
	var times []time.Time // of messages 1 to 4
	for i := range 4 {
		sent, err := c.Publish(a.Context(), "timed", client.Message{Text: fmt.Sprint(i + 1)})
		if err != nil {
			a.Fatal(err)
		}
		times = append(times, sent.Time)
		await.True(a, "the next millisecond", func() bool { return time.Since(sent.Time) > 5*time.Millisecond })
	}
	third := times[2]
	await.True(a, "the edge's core node has all messages", func() bool {
		page, err := c.History(a.Context(), "timed", client.HistoryOptions{})
		return err == nil && page.Head == 4
	})

	for want, o := range map[string]client.HistoryOptions{
		"3: [3 4]":     {Time: third},
		"4: [4]":       {Time: third.Add(time.Millisecond)},
		"3: [2 3]":     {Time: third, Earlier: 1, Limit: 2},
		"3: [1 2]":     {Time: third, Reverse: true},
		"1: [1 2 3 4]": {Time: time.Unix(-5, 0)},
		"5: []":        {Time: third.Add(time.Hour)},
	} {
		page, err := c.History(a.Context(), "timed", o)
		var seqs []uint64
		for _, m := range page.Messages {
			seqs = append(seqs, m.Seq)
		}
		if got := fmt.Sprint(page.TimeSeq, ": ", seqs); err != nil || got != want {
			a.Errorf("%+v: %s, %v; want %s", o, got, err, want)
		}
	}
	for _, o := range []client.HistoryOptions{{Time: third, From: 1}, {Earlier: 1}, {Time: third, Earlier: 1, Reverse: true}, {Time: third, Earlier: 5, Limit: 5}} {
		if _, err := c.History(a.Context(), "timed", o); refusalIn(err).Code != protocol.BadArgument {
			a.Errorf("%+v: %v", o, err)
		}
	}

	if got := a.call(0, a.shop, http.MethodGet, fmt.Sprint("/rooms/timed/messages?time_ms=", third.UnixMilli()), ""); got.TimeSeq != 3 {
		a.Errorf("the server API answers %+v", got)
	}
	type printed struct{ Seq int }
	for since, want := range map[string][]printed{third.Format(time.RFC3339Nano): {{3}, {4}}, "1h": {{1}, {2}, {3}, {4}}} {
		await.True(a, "the messages since "+since, func() bool {
			var got []printed
			out := a.operate(roomcmd.Command(), "history", "timed", "--since", since, "-o", "json")
			return json.Unmarshal([]byte(out), &got) == nil && slices.Equal(got, want)
		})
	}
}
