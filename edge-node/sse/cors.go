package sse

import (
	"net/http"
	"slices"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/transport"
)

// Preflight responds to the request with which a browser asks whether a page may send headers of its own.
func Preflight(o transport.Options) http.Handler {
	return forAllowedOrigins(o, func(w http.ResponseWriter, _ *http.Request) {
		h := w.Header()
		h.Set("Access-Control-Allow-Methods", http.MethodGet)
		h.Set("Access-Control-Allow-Headers", "Authorization, Last-Event-ID, Cache-Control, Content-Type, X-Requested-With, Traceparent, Tracestate")
		h.Set("Access-Control-Max-Age", "600")
		w.WriteHeader(http.StatusNoContent)
	})
}

// forAllowedOrigins refuses pages of other origins, and lets the allowed ones read the response.
func forAllowedOrigins(o transport.Options, next http.HandlerFunc) http.Handler {
	allowed := o.OriginCheck()
	// The edge reads no cookies, but a proxy in front of it may turn one into a token. That must
	// not work for every page on the web.
	credentials := !slices.Contains(o.Origins, "*")
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Cache-Control", "no-store")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Vary", "Origin")
		if !allowed(r) {
			o.Reject("origin", r)
			refuseRequest(w, protocol.Errorf(protocol.Forbidden, "this origin may not connect; the operator can add it to the allowed origins"))
			return
		}
		if origin := r.Header.Get("Origin"); origin != "" {
			h.Set("Access-Control-Allow-Origin", origin)
			if credentials {
				h.Set("Access-Control-Allow-Credentials", "true")
			}
		}
		next(w, r)
	})
}
