package transport

import (
	"bytes"
	"errors"
	"io"
	"net/http/httputil"
	"testing"

	"github.com/barrage-im/barrage/protocol"
)

func TestPartlyWrittenChunkIsFinished(t *testing.T) {
	for _, name := range []string{"tcp", "tls"} {
		for _, size := range []int{10, 100_000} {
			client, s := newRig(t, name, Options{CloseWait: waitTimeout}, nil).connect(t)
			data := bytes.Repeat([]byte("0123456"), size)
			var sent []byte
			for err := SendChunk(s.conn, data); !errors.Is(err, ErrBusy); err = SendChunk(s.conn, data) {
				if err != nil {
					t.Fatal(err)
				}
				sent = append(sent, data...)
			}
			s.conn.CloseWith(AppendChunk(nil, nil), protocol.CloseDraining)
			if got, err := io.ReadAll(httputil.NewChunkedReader(client.nc)); err != nil || !bytes.Equal(got, sent) {
				t.Errorf("%s: read %d of %d bytes: %v", name, len(got), len(sent), err)
			}
		}
	}
}
