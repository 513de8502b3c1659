// Package sse serves a room as Server-Sent Events (HTML standard, section 9.2), for overlays,
// walls and scripts that only read and need no SDK.
//
// Each request becomes a session that joins one room, so permissions, limits, moderation and
// resuming work as for any other client. The hub encodes the room's events once for all
// readers, in the format transport.Events. This package passes them to the connection, and plays
// the client's part in the conversation with the session.
package sse

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// The routes of Handler and Preflight in an http.ServeMux.
const (
	Pattern          = "GET /v1/rooms/{room}/events"
	PreflightPattern = "OPTIONS /v1/rooms/{room}/events"
)

const (
	// keepAlive is the longest time between two writes. Proxies close connections that
	// are silent for 30 s.
	keepAlive = 15 * time.Second
	// defaultRecent is the number of earlier messages that a reader gets by default.
	defaultRecent = 50
)

// Handler serves each request with a session from accept. streams owns the connections.
func Handler(o transport.Options, streams *transport.EventStreams, accept transport.Accept) http.Handler {
	return forAllowedOrigins(o, func(w http.ResponseWriter, r *http.Request) {
		join, err := joinOf(r)
		if err != nil {
			o.Refused("handshake")
			refuseRequest(w, err)
			return
		}
		if r.Method == http.MethodHead {
			w.Header().Set("Content-Type", "text/event-stream")
			return
		}

		s := stream{header: w.Header().Clone(), join: join, chunked: r.ProtoAtLeast(1, 1)}
		token := tokenOf(r)
		start := func(socket transport.Conn) transport.Handler { return open(socket, accept, s, token) }
		if err := streams.Hijack(w, r, start); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
}

// tokenOf returns the token of a request. A browser's EventSource cannot send headers,
// so the token may be in the URL.
func tokenOf(r *http.Request) string {
	if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "bearer") {
		return strings.TrimSpace(token)
	}
	return r.URL.Query().Get("token")
}

// A joinRequest is what a reader has requested.
type joinRequest struct {
	*wire.Join
	reactions bool     // the reader wants their totals too
	ignored   []string // parameters that are not ours
}

// parameters are those that the URL may have. Others are named in the first event rather than
// refused, because libraries and proxies add their own. lastEventId is what EventSource
// polyfills send in place of the header.
var parameters = []string{"token", "recent", "reactions", "samples", "deliver_rate", "after", "lastEventId"}

// joinOf reads where the stream begins: after the last event that a client has received, or
// with recent messages.
func joinOf(r *http.Request) (joinRequest, *protocol.Error) {
	q := r.URL.Query()
	join := joinRequest{Join: &wire.Join{Room: r.PathValue("room"), Recent: defaultRecent}}
	join.ignored = slices.DeleteFunc(slices.Sorted(maps.Keys(q)), func(name string) bool { return slices.Contains(parameters, name) })

	if text := q.Get("recent"); text != "" {
		n, err := strconv.ParseUint(text, 10, 32)
		if err != nil || n > protocol.MaxRecent {
			return join, protocol.Errorf(protocol.BadArgument, "recent: use a number up to %d", protocol.MaxRecent)
		}
		join.Recent = uint32(n)
	}

	var err error
	if join.reactions, err = strconv.ParseBool(cmp.Or(q.Get("reactions"), "false")); err != nil {
		return join, protocol.Errorf(protocol.BadArgument, "reactions: use true or false")
	}
	if join.Samples, err = strconv.ParseBool(cmp.Or(q.Get("samples"), "false")); err != nil {
		return join, protocol.Errorf(protocol.BadArgument, "samples: use true or false")
	}
	rate, err := strconv.ParseUint(cmp.Or(q.Get("deliver_rate"), "0"), 10, 32)
	if err != nil {
		return join, protocol.Errorf(protocol.BadArgument, "deliver_rate: use one of %v", protocol.DeliverRates())
	}
	join.DeliverRate = uint32(rate)

	// The id of an event is EPOCH.SEQ, such as 2s.41.
	last := cmp.Or(r.Header.Get("Last-Event-ID"), q.Get("lastEventId"), q.Get("after"))
	if last == "" {
		return join, nil
	}
	epoch, seq, _ := strings.Cut(last, ".")
	since, err := strconv.ParseUint(seq, 10, 64)
	if err != nil || epoch == "" {
		return join, protocol.Errorf(protocol.BadArgument, "after: use the id of an event, such as 2s.41")
	}
	join.Epoch = epoch
	join.Since = &since
	join.Recent = 0
	return join, nil
}

// refuseRequest responds to a request that never becomes a stream. A browser's EventSource does
// not try again.
func refuseRequest(w http.ResponseWriter, err *protocol.Error) {
	status, body := errorResponse(w.Header(), err)
	w.WriteHeader(status)
	_, _ = w.Write(body) // the client may have disconnected
}

// errorResponse returns the response for err, and adds its fields to header.
func errorResponse(header http.Header, err *protocol.Error) (status int, body []byte) {
	status, hint := http.StatusBadRequest, "correct the URL: /v1/rooms/ROOM/events takes recent, after and token"
	switch err.Code { //nolint:exhaustive // the others are about the request
	case protocol.CloseUnauthenticated, protocol.CloseTokenExpired:
		status, hint = http.StatusUnauthorized, "get a new token for a client, and send it as ?token= or as Authorization: Bearer TOKEN"
		header.Set("WWW-Authenticate", `Bearer realm="barrage"`)
	case protocol.Forbidden, protocol.Banned:
		status, hint = http.StatusForbidden, "a reader needs an allowed origin, a token that may join this room, and a user who is not banned"
	}

	header.Set("Content-Type", "application/json")
	body, _ = json.Marshal(refusal{protocol.WireError(err), hint}) // strings and numbers always encode
	return status, append(body, '\n')
}

// A refusal has the fields of an error frame, and says what to do.
type refusal struct {
	*wire.Error
	Hint string `json:"hint"`
}
