package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"sync"

	"github.com/quic-go/quic-go" //nolint:depguard // measured alone

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/transport"
)

// quicJoined is the response to a client's first frame, which is the name of its room. The server forwards all
// later frames to the members of room 0, the only room in this benchmark.
const quicJoined = "joined"

// A quicRoom is a minimal broadcast server on quic-go. Like an edge, it uses one stream in each direction
// for a connection, and writes without waiting.
type quicRoom struct {
	mu      sync.Mutex // guards members
	members []*quic.SendStream
}

func serveQUIC(ctx context.Context, c serverConfig, ready func()) error {
	config, err := c.tlsConfig()
	if err != nil {
		return err
	}
	config.NextProtos = []string{transport.ALPN}
	listener, err := quic.ListenAddr(loopback(c.Port), config, &quic.Config{
		DisablePathMTUDiscovery: true, EnableStreamResetPartialDelivery: true,
	})
	if err != nil {
		return err
	}
	defer listener.Close()
	ready()

	var room quicRoom
	for {
		conn, err := listener.Accept(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		go func() {
			err := room.serve(ctx, conn)
			_ = conn.CloseWithError(1, err.Error()) // the generator reports it
		}()
	}
}

// serve returns why the connection has ended.
func (r *quicRoom) serve(ctx context.Context, conn *quic.Conn) error {
	in, err := conn.AcceptUniStream(ctx)
	if err != nil {
		return err
	}
	out, err := conn.OpenUniStream()
	if err != nil {
		return err
	}

	frames := bufio.NewReader(in)
	name, err := readFrame(frames)
	if err != nil {
		return err
	}
	if string(name) == roomName(0) {
		r.mu.Lock()
		r.members = append(r.members, out)
		r.mu.Unlock()
	}
	if _, err := out.Write(protocol.AppendFrame(nil, []byte(quicJoined))); err != nil {
		return err
	}

	for {
		text, err := readFrame(frames)
		if err != nil {
			return err
		}

		frame := protocol.AppendFrame(nil, text)
		r.mu.Lock()
		for _, member := range r.members {
			_ = member.TryWriteAll(frame) // the ledger counts a loss
		}
		r.mu.Unlock()
	}
}

func readFrame(r *bufio.Reader) ([]byte, error) {
	size, err := binary.ReadUvarint(r)
	if err != nil {
		return nil, err
	}
	if size > protocol.MaxClientFrame {
		return nil, fmt.Errorf("a frame of %d bytes", size)
	}
	frame := make([]byte, size)
	_, err = io.ReadFull(r, frame)
	return frame, err
}

// measureQUIC measures fan-out over QUIC, in one room.
func measureQUIC(ctx context.Context, o options) (Result, error) {
	result := Result{Peer: "quic-go", Version: moduleVersion("github.com/quic-go/quic-go"), Note: "no history, no acknowledgement"}
	s, err := startOne(ctx, "quic", serverConfig{TLS: o.tls})
	if err != nil {
		return result, err
	}
	defer s.stop()

	p := &peerProtocol{quic: true, joined: []byte(quicJoined)}
	p.Join = func(room, _ string, _ uint64) string { return room }
	p.Publish = func(dst []byte, _ uint64, _ string, text []byte) []byte { return append(dst, text...) }

	result.Report, err = fanout(ctx, o, p, []*process{s})
	return result, err
}
