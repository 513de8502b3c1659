package edgenode

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"github.com/barrage-im/barrage/protocol/transport"
)

// webSocketOrigins returns the origins that may open a WebSocket. React Native sends the
// endpoint's own address as its origin, so an edge that requires tokens always allows it.
//
// A foreign page can also get that origin, by pointing its DNS name at the edge. It gains nothing,
// because the token must be in the first frame. This is not true for anonymous users, or for HTTP
// routes, where a proxy may turn a cookie into a token. So those keep the configured list.
func (c Config) webSocketOrigins() []string {
	if c.Anonymous {
		return c.Listen.Origins
	}
	return append(slices.Clone(c.Listen.Origins), transport.SameHost)
}

// forAllowedHosts refuses the requests whose Host header does not pass check.
func forAllowedHosts(check func(host string) error, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := check(r.Host); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// logRejected returns a transport.Options.Rejected that logs each reason at most once a minute.
// The limits are separate, so that scanners' invalid requests cannot hide a missing origin.
func logRejected(log *slog.Logger, client func(*http.Request) netip.AddrPort) func(string, *http.Request) {
	hints := map[string]string{
		"origin":      "if this client is yours, add its origin to listen.origins",
		"subprotocol": "the client must request the subprotocol " + transport.SubprotocolJSON + " or " + transport.SubprotocolProto,
		"handshake":   "the request is not a valid upgrade; a proxy must forward the Upgrade and Connection headers",
	}
	limits := make(map[string]*rate.Sometimes)
	for reason := range hints {
		limits[reason] = &rate.Sometimes{Interval: time.Minute}
	}
	truncate := func(header string) string { return fmt.Sprintf("%.200s", header) }
	return func(reason string, r *http.Request) {
		limits[reason].Do(func() {
			log.Warn("rejected a handshake", "reason", reason, "client", client(r).Addr(), "origin", truncate(r.Header.Get("Origin")),
				"host", truncate(r.Host), "user_agent", truncate(r.UserAgent()), "hint", hints[reason])
		})
	}
}
