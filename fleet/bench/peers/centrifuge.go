package main

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"runtime/debug"
	"time"

	"github.com/centrifugal/centrifuge"
	"github.com/centrifugal/protocol"
	"github.com/golang-jwt/jwt/v5"

	"github.com/barrage-im/barrage/fleet/bench/lean"
)

const centrifugePath = "/connection/websocket"

func serveCentrifuge(ctx context.Context, c serverConfig, ready func()) error {
	node, err := centrifuge.New(centrifuge.Config{ClientQueueMaxSize: c.MaxQueue})
	if err != nil {
		return err
	}

	node.OnConnecting(func(_ context.Context, e centrifuge.ConnectEvent) (centrifuge.ConnectReply, error) {
		user, err := c.userOf(e.Token)
		return centrifuge.ConnectReply{
			Credentials: &centrifuge.Credentials{UserID: user},
			WriteDelay:  c.Delay, WriteWithTimer: true, MaxMessagesInFrame: -1, ReplyWithoutQueue: c.Delay > 0,
		}, err
	})

	var publish centrifuge.PublishOptions
	if c.History {
		publish.HistorySize = 10_000
		publish.HistoryTTL = time.Hour
	}
	node.OnConnect(func(client *centrifuge.Client) {
		client.OnSubscribe(func(_ centrifuge.SubscribeEvent, reply centrifuge.SubscribeCallback) {
			reply(centrifuge.SubscribeReply{Options: centrifuge.SubscribeOptions{EnableRecovery: c.History}}, nil)
		})
		client.OnPublish(func(_ centrifuge.PublishEvent, reply centrifuge.PublishCallback) {
			reply(centrifuge.PublishReply{Options: publish}, nil)
		})
	})
	if err := node.Run(); err != nil {
		return err
	}

	mux := http.NewServeMux()
	mux.Handle(centrifugePath, centrifuge.NewWebsocketHandler(node, centrifuge.WebsocketConfig{
		CheckOrigin: func(*http.Request) bool { return true },
	}))

	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", loopback(c.Port))
	if err != nil {
		return err
	}
	if c.TLS != "" {
		config, err := c.tlsConfig()
		if err != nil {
			return err
		}
		listener = tls.NewListener(listener, config)
	}

	web := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	go func() {
		<-ctx.Done()
		web.Close()
	}()
	ready()
	if err := web.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// userOf verifies a token, as Centrifugo does.
func (c serverConfig) userOf(token string) (string, error) {
	if len(c.TokenKey) == 0 {
		return "u", nil
	}
	var claims jwt.RegisteredClaims
	_, err := jwt.ParseWithClaims(token, &claims, func(*jwt.Token) (any, error) { return ed25519.PublicKey(c.TokenKey), nil })
	return claims.Subject, err
}

// measureCentrifuge measures fan-out over WebSocket.
func measureCentrifuge(ctx context.Context, o options) (Result, error) {
	result := Result{Peer: "centrifuge protobuf WebSocket", Version: moduleVersion("github.com/centrifugal/centrifuge"), Note: "memory broker, no history"}
	config := serverConfig{TLS: o.tls, History: o.storm, Delay: o.delay, MaxQueue: unlimitedQueue}
	token := ""
	if o.token {
		public, private, err := ed25519.GenerateKey(nil)
		if err != nil {
			return result, err
		}
		claims := jwt.RegisteredClaims{Subject: "u", ExpiresAt: jwt.NewNumericDate(time.Now().Add(time.Hour))}
		if token, err = jwt.NewWithClaims(jwt.SigningMethodEdDSA, claims).SignedString(private); err != nil {
			return result, err
		}
		config.TokenKey = public
	}

	s, err := startOne(ctx, "centrifuge", config)
	if err != nil {
		return result, err
	}
	defer s.stop()

	if o.storm {
		result.Note = "memory broker with history"
	}
	d := centrifugeProtobuf
	if o.json {
		d = centrifugeJSON(token)
		result.Peer = "centrifuge JSON WebSocket"
	}
	err = fanout(ctx, o, d, []*process{s}, &result)
	return result, err
}

var centrifugeProtobuf = dialect{
	path:        centrifugePath,
	subprotocol: "centrifuge-protobuf",
	op:          lean.OpBinary,
	hello: func(room string) []byte {
		return commands(
			&protocol.Command{Id: 1, Connect: &protocol.ConnectRequest{}},
			&protocol.Command{Id: 2, Subscribe: &protocol.SubscribeRequest{Channel: room}},
		)
	},
	resume: func(room string, last uint32) []byte {
		// A room has one publisher, so the number of a message is also its offset.
		return commands(
			&protocol.Command{Id: 1, Connect: &protocol.ConnectRequest{}},
			&protocol.Command{Id: 2, Subscribe: &protocol.SubscribeRequest{Channel: room, Recover: true, Offset: uint64(last)}},
		)
	},
	ready: []byte{0x08, 0x02}, // the reply with id 2
	ping:  []byte{0x00}, pong: []byte{0x00},
	publish: func(room string, text []byte) []byte {
		return commands(&protocol.Command{Id: 3, Publish: &protocol.PublishRequest{Channel: room, Data: text}})
	},
}

func centrifugeJSON(token string) dialect {
	return dialect{
		path: centrifugePath,
		op:   lean.OpText,
		hello: func(room string) []byte {
			return fmt.Appendf(nil, `{"id":1,"connect":{"token":%q}}`+"\n"+`{"id":2,"subscribe":{"channel":%q}}`, token, room)
		},
		ready: []byte(`"id":2`),
		ping:  []byte("{}"), pong: []byte("{}"),
		publish: func(room string, text []byte) []byte {
			return fmt.Appendf(nil, `{"id":3,"publish":{"channel":%q,"data":%s}}`, room, quote(text))
		},
	}
}

// commands encodes commands one after the other, each preceded by its length.
func commands(list ...*protocol.Command) []byte {
	var out []byte
	for _, c := range list {
		command, err := protocol.NewProtobufCommandEncoder().Encode(c)
		if err != nil {
			panic(err) // plain fields always marshal
		}
		out = append(out, command...)
	}
	return out
}

func moduleVersion(path string) string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	for _, m := range info.Deps {
		if m.Path == path {
			return m.Version
		}
	}
	return ""
}
