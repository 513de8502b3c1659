package protocol

import (
	"bytes"
	"testing"

	"github.com/barrage-im/barrage/protocol/wire"
)

func TestAppendErrorMatchesGeneratedCode(t *testing.T) {
	for _, enc := range []Encoding{Proto, JSON} {
		for code := range Code(400) {
			for id, e := range []Error{{Message: "no id"}, {}, {Message: "\"弾幕\"\n"}, {Message: "a", RetryAfter: 300}, {Message: "a", RetryAfter: -1}, {Message: "a", Head: 7}} {
				e.Code = code
				want := AppendServer(nil, enc, &wire.ServerFrame{Id: uint64(id), Body: &wire.ServerFrame_Error{Error: WireError(&e)}})
				if got := AppendError(nil, enc, uint64(id), &e); !bytes.Equal(got, want) {
					t.Fatalf("got %q, want %q", got, want)
				}
			}
		}
		buf, e := make([]byte, 0, 256), &Error{Code: Overloaded, Message: "later", RetryAfter: 500}
		if n := testing.AllocsPerRun(10, func() { AppendError(buf, enc, 1, e) }); n != 0 {
			t.Errorf("a rejection allocates %v times, want 0", n)
		}
	}
}
