package api

import (
	"net/http"
	"time"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/token"
)

const (
	// maxRequestBytes bounds the memory of the requests that are being served; each may wait for core for seconds.
	// One room's share is about a thousand small requests.
	maxRequestBytes = 80 << 20
	requestBytes    = 32 << 10 // the memory of a request besides its body
	smallBatch      = 8 << 10  // bytes; a service's batch up to this size has the priority of its single messages

	// Estimates of CPU time.
	requestCost = 50 * time.Microsecond
	byteCost    = 50 * time.Nanosecond
)

// classOf returns the priority of a request whose body has not been read. A large batch is probably relayed chat.
func (a *API) classOf(claims *auth.Claims, room string, bodyBytes int, operation *route) overload.Class {
	switch {
	case operation.verb == token.Speak: // imports
		return overload.Bulk
	case operation.verb == token.Manage && claims.Service, operation.verb == token.Moderate && a.backend.Moderates(claims, room):
		return overload.Moderation
	case operation.verb == token.Publish && claims.Service && (room != "" || bodyBytes <= smallBatch):
		return overload.Site
	}
	return overload.Chat
}

// awaitSlot admits a request before its body is read. The caller must call done unless there is an error.
func (a *API) awaitSlot(r *http.Request, claims *auth.Claims, operation *route) (done func(), _ *protocol.Error) {
	room := r.PathValue("room")
	bodyBytes := int(min(r.ContentLength, maxBody))
	if bodyBytes < 0 { // unknown
		bodyBytes = requestBytes
	}

	from := overload.Source{Class: a.classOf(claims, room, bodyBytes, operation), Room: room}
	size := requestBytes + bodyBytes
	if a.overload.Reserve(&a.serving, from, size) {
		done = func() { a.serving.Remove(from, size) }
		if a.overload.AdmitRequest(r.Context(), from.Class, requestCost+byteCost*time.Duration(bodyBytes)) {
			return done, nil
		}
		done()
	}
	return nil, &protocol.Error{Code: protocol.Overloaded, Message: "this edge is serving too many requests", RetryAfter: 1000}
}
