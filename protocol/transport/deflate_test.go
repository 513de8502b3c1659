package transport

import (
	"bufio"
	"bytes"
	"compress/flate"
	"errors"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/barrage-im/barrage/protocol"
)

// deflated returns the payload of a compressed message.
func deflated(content []byte) []byte {
	var out bytes.Buffer
	w, _ := flate.NewWriter(&out, flate.DefaultCompression)
	_, _ = w.Write(content)
	_ = w.Flush()
	return bytes.TrimSuffix(out.Bytes(), []byte(syncMarker))
}

func noise(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

func TestOffersOfCompression(t *testing.T) {
	const pmd = "permessage-deflate"
	for offer, want := range map[string]bool{
		pmd:                                         true,
		pmd + "; client_max_window_bits":            true,
		pmd + ";client_max_window_bits=8":           true,
		pmd + `; client_max_window_bits="15"`:       true,
		pmd + "; server_no_context_takeover":        true,
		"x-webkit-deflate-frame, " + pmd:            true,
		pmd + "; server_max_window_bits=10, " + pmd: true,
		"other\r\n" + extensionsHeader + ": " + pmd: true,
		pmd + "\r\nUser-Agent: Mozilla/5.0 (Macintosh; Intel Mac OS X 15_1) Version/15.4 Safari/605.1.15": true,
		pmd + "\r\nUser-Agent: Mozilla/5.0 (Macintosh) Version/15.3 Safari/605.1.15":                      false,
		pmd + "\r\nUser-Agent: Mozilla/5.0 (iPhone; CPU iPhone OS 15_0_2 like Mac OS X) CriOS/94":         false,

		"":                                     false,
		"x-webkit-deflate-frame":               false,
		pmd + "; server_max_window_bits=10":    false,
		pmd + "; server_max_window_bits=15":    false,
		pmd + "; client_max_window_bits=7":     false,
		pmd + "; client_max_window_bits=16":    false,
		pmd + "; client_max_window_bits=09":    false,
		pmd + "; client_no_context_takeover=1": false,
		pmd + "; later":                        false,

		pmd + "; client_max_window_bits; client_max_window_bits": false,
	} {
		for _, on := range []bool{true, false} {
			r := newRig(t, "ws/proto", Options{Compress: on}, nil)
			nc := dialTCP(t, r.address())
			write(t, nc, []byte(handshake(wantProto+extensionsHeader+": "+offer+"\r\n")))
			res, err := http.ReadResponse(bufio.NewReader(nc), nil)
			if err != nil {
				t.Fatal(err)
			}
			_ = res.Body.Close()
			response := ""
			if want && on {
				response = pmd + "; server_no_context_takeover; client_no_context_takeover"
			}
			if s := wait(t, "a session", r.sessions); res.Header.Get(extensionsHeader) != response || s.conn.Info().Deflate != (want && on) {
				t.Errorf("%q with Compress %v: answered %q, Deflate %v", offer, on, res.Header.Get(extensionsHeader), s.conn.Info().Deflate)
			}
			_ = nc.Close()
		}
	}
}

func TestGorillaReadsAndWritesCompressedMessages(t *testing.T) {
	for _, name := range []string{"ws/json", "wss/proto"} {
		r := newRig(t, name, Options{Compress: true}, nil)
		r.opts.Compress = true
		c, s := r.connect(t)
		format := s.conn.Info().Format
		for _, n := range []int{1, 60, 4000, 30_000} { // all sizes of a header
			var frames []byte
			for id := range n {
				frames = append(frames, ping(r.enc, uint64(id)*7919+1)...)
			}
			plain := format.AppendImage(nil, frames)
			packed := Deflate(plain)
			if (len(packed) < len(plain)) != (n > 1) {
				t.Errorf("%s: %d bytes became %d", name, len(plain), len(packed))
			}
			send := func() error { return s.conn.Send(packed) }
			for err := send(); errors.Is(err, ErrBusy); err = send() {
				wait(t, "the last write", s.writable)
			}
			for id := range n {
				frame, err := c.ReadFrame()
				if want := ping(r.enc, uint64(id)*7919+1); err != nil || len(frame) != len(want)-1 || !bytes.Contains(want, frame) {
					t.Fatalf("%s: frame %d of %d is %q, %v", name, id, n, frame, err)
				}
			}
		}
		for id := range uint64(4) {
			c.ws.EnableWriteCompression(id != 2)
			sendPing(t, c, id+1)
			expectFrame(t, s, id+1)
		}
		_ = s.conn.Send(Deflate(format.AppendImage(nil, make([]byte, maxServerMessage+1))))
		if _, err := c.ReadFrame(); !errors.Is(err, websocket.ErrReadLimit) {
			t.Errorf("%s: the client read a message above its limit: %v", name, err)
		}
	}
	if plain := WSBinary.AppendImage(nil, noise(1000)); !bytes.Equal(Deflate(plain), plain) {
		t.Error("random bytes were compressed")
	}
}

func TestCompressedMessagesOfAClient(t *testing.T) {
	const compressed = opBinary | deflateBit
	small := protocol.AppendFrame(nil, []byte("Hello"))
	largest := protocol.AppendFrame(nil, noise(protocol.MaxClientFrame))
	stored := slices.Concat([]byte{1, 6, 0, 0xf9, 0xff}, small) // a final block without compression
	for _, c := range []struct {
		name   string
		bytes  []byte
		frames int
		status uint16 // 0: the connection stays open
	}{
		{"whole", masked(true, compressed, deflated(small)), 1, 0},
		{"empty", masked(true, compressed, []byte{0}), 0, 0},
		{"the largest frame, which grows", masked(true, compressed, deflated(largest)), 1, 0},
		{"fragments around a ping", slices.Concat(masked(false, compressed, deflated(small)[:3]), masked(true, opPing, nil), masked(true, opContinuation, deflated(small)[3:])), 1, 0},
		{"a plain message follows", append(masked(true, compressed, deflated(small)), masked(true, opBinary, small)...), 2, 0},
		{"a final block", masked(true, compressed, slices.Concat(stored, []byte{0})), 1, 0},
		{"data after the final block", masked(true, compressed, slices.Concat(stored, stored)), 0, 1007},
		{"one byte too many", masked(true, compressed, deflated(make([]byte, len(largest)+1))), 0, 4302},
		{"a bomb", masked(true, compressed, deflated(make([]byte, 8<<20))), 0, 4302},
		{"too large before decompression", masked(true, compressed, make([]byte, 2*len(largest))), 0, 4302},
		{"damaged", masked(true, compressed, []byte{0xff, 0xff}), 0, 1007},
		{"cut", masked(true, compressed, deflated(largest)[:1000]), 0, 1007},
		{"refers to an earlier message", masked(true, compressed, []byte{0xf2, 0x00, 0x11, 0x00, 0x00}), 0, 1007}, // RFC 7692, section 7.2.3.2
		{"a compressed ping", masked(true, opPing|deflateBit, nil), 0, 1002},
		{"a marked continuation", append(masked(false, compressed, nil), masked(true, opContinuation|deflateBit, nil)...), 0, 1002},
		{"RSV2 as well", masked(true, compressed|0x20, deflated(small)), 0, 1002},
	} {
		got, status := new(collect), uint16(0)
		server := &conn{opts: Options{}.withDefaults(), info: Info{Format: WSBinary, Deflate: true}, handler: got, closed: true}
		err := new(wsParser).parse(server, c.bytes)
		if f, ok := errors.AsType[*fault](err); ok {
			status = f.status
			if status == 0 {
				status = uint16(f.cause.Code)
			}
		}
		if status != c.status || len(got.frames) != c.frames {
			t.Errorf("%s: %d frames and status %d (%v), want %d and %d", c.name, len(got.frames), status, err, c.frames, c.status)
		}
	}
}

func TestHighlyCompressedMessagesAreReadSlowly(t *testing.T) {
	blank := bytes.Repeat([]byte{'\n'}, protocol.MaxClientFrame)
	message := masked(true, opText|deflateBit, deflated(blank))
	synctest.Test(t, func(t *testing.T) {
		server := &conn{opts: Options{}.withDefaults(), info: Info{Format: WSText, Deflate: true}, handler: new(collect)}
		parse := func(b []byte) time.Duration {
			began := time.Now()
			if err := new(wsParser).parse(server, b); err != nil {
				t.Fatal(err)
			}
			return time.Since(began)
		}
		if paused := parse(bytes.Repeat(message, inflateRate/len(blank))); paused < 900*time.Millisecond {
			t.Errorf("the bytes of one second paused reading for %v", paused)
		}
		if paused := parse(masked(true, opText|deflateBit, deflated(ping(JSON, 1)))); paused > 0 {
			t.Errorf("a ping paused reading for %v", paused)
		}
	})
}
