package hub

import (
	"bytes"
	"compress/flate"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/filter/corpus"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/transport"
)

var browser = transport.Info{Format: transport.WSText, Deflate: true}

// content returns the text of a WebSocket message below 64 KiB, and whether it was compressed.
func content(message []byte) (text string, compressed bool) {
	payload := message[2:]
	if message[1] == 126 {
		payload = message[4:]
	}
	compressed = message[0]&0x40 != 0
	if compressed {
		payload, _ = io.ReadAll(flate.NewReader(bytes.NewReader(payload))) // the stream has no end
	}
	return string(payload), compressed
}

func TestBatchIsCompressedOnceIfWorthwhile(t *testing.T) {
	long := strings.Repeat("goal ", 100)
	for _, test := range []struct {
		members    int
		text       string
		compressed bool
	}{
		{3 * groupSize, long, true},
		{3 * groupSize, "goal", false},
		{deflateMembers - 2, long, false},
	} {
		inVenue(t, func(t *testing.T, v *venue) {
			var last, plain []byte
			copies := map[*byte]bool{}
			v.seat("room", test.members, guest{info: browser, onWrite: func(b []byte) {
				last = b
				if b != nil {
					copies[&b[0]] = true
				}
			}})
			v.seat("room", 1, guest{info: transport.Info{Format: transport.WSText}, onWrite: func(b []byte) { plain = b }})
			synctest.Wait()
			v.post("room", test.text)
			synctest.Wait()
			got, compressed := content(last)
			want, unrequested := content(plain)
			if unrequested {
				t.Errorf("%d members: a batch was compressed without a request", test.members)
			}
			if got != want {
				t.Errorf("%d members: got %q, want %q", test.members, got, want)
			}
			if compressed != test.compressed {
				t.Errorf("%d members, %d bytes: compressed is %v, want %v", test.members, len(test.text), compressed, test.compressed)
			}
			if got := len(copies); got != 1 {
				t.Errorf("copies: got %v, want 1", got)
			}
		})
	}
}

func TestCompressedBatchesKeepShadowMessagesPrivate(t *testing.T) {
	for _, sender := range []string{"guest", "eve"} {
		inVenue(t, func(t *testing.T, v *venue) {
			var last []byte
			v.seat("room", deflateMembers, guest{info: browser, onWrite: func(b []byte) { last = b }})
			synctest.Wait()
			v.postRecord("room", protocol.RecordMark{Shadow: true}, sender, "", strings.Repeat("secret ", 100))
			synctest.Wait()
			if got, compressed := content(last); strings.Contains(got, "secret") != (sender == "guest") || compressed != (sender == "guest") {
				t.Errorf("a shadow message of %s reached the guest as %q, compressed: %v", sender, got, compressed)
			}
		})
	}
}

func TestBytesOfAChatMessageInACrowd(t *testing.T) {
	const (
		messages = 400
		perWrite = 52 + 22 // IPv4 and TCP with timestamps, and a record of TLS 1.3
		goal     = 140
	)
	inVenue(t, func(t *testing.T, v *venue) {
		total := 0
		v.seat("live:4711", 999, guest{info: browser})
		v.seat("live:4711", 1, guest{info: browser, onWrite: func(b []byte) { total += perWrite + len(b) }})
		for i, text := range corpus.Clean(messages, 1) {
			time.Sleep(time.Second / 20)
			user := 100_000 + i*7919%900_000
			v.postRecord("live:4711", protocol.RecordMark{}, fmt.Sprint("u", user), fmt.Sprintf("fan_%x", user*31), string(text))
		}
		synctest.Sleep(maxWindow)
		t.Logf("%d bytes for each message", total/messages)
		if total > goal*messages {
			t.Errorf("want at most %d", goal)
		}
	})
}
