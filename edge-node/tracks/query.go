package tracks

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A query is what a response depends on, with the defaults filled in. It is the key of the cache.
type query struct {
	format              *format
	room                string
	from, to, max, step uint32
}

func (q query) request() *rpc.TrackRequest {
	return &rpc.TrackRequest{Room: q.room, FromMs: q.from, ToMs: q.to, Max: q.max, StepMs: q.step, UpdatesHead: true}
}

// parseQuery reads a request, and its token if it has one. It refuses unknown parameters, because a misspelt one would
// give other comments than the caller wants. Libraries add "_" to avoid caches.
// A typical query is "from_ms=0&to_ms=60000&max=500".
func parseQuery(r *http.Request, f *format) (q query, token string, _ *protocol.Error) {
	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return q, "", protocol.Errorf(protocol.BadArgument, "the query is not URL-encoded; separate its parameters with &, and write %% as %%25")
	}

	q = query{format: f, room: r.PathValue("room"), to: endMS, max: f.max, step: f.step}
	for name, all := range values {
		var err *protocol.Error
		switch text := all[0]; {
		case name == "_": // ignored
		case name != "token" && !slices.Contains(f.parameters, name):
			err = protocol.Errorf(protocol.BadArgument, "unknown parameter %.40q; use %s or token", name, strings.Join(f.parameters, ", "))
		case len(all) > 1:
			err = protocol.Errorf(protocol.BadArgument, "%s is given more than once; remove the others", name)
		case text == "": // the default applies
		case name == "token":
			token = text
		case name == "id":
			q.room = strings.ReplaceAll(text, " ", "+") // DPlayer does not encode it, and no room name has a space
		case name == "from_ms":
			q.from, err = number(name, text, 0, endMS-1)
		case name == "to_ms":
			q.to, err = number(name, text, 1, 1<<32-1)
		case name == "max":
			q.max, err = number(name, text, 1, protocol.MaxSegment)
		case name == "step_ms":
			q.step, err = number(name, text, 1, endMS)
		}
		if err != nil {
			return q, "", err
		}
	}

	switch {
	case q.room == "":
		return q, "", noID()
	case q.to <= q.from:
		return q, "", protocol.Errorf(protocol.BadArgument, "to_ms is %d; it must be above from_ms, which is %d", q.to, q.from)
	}

	if scheme, bearer, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "bearer") {
		token = strings.TrimSpace(bearer)
	}
	q.room = strings.Clone(q.room) // the cache must not keep the rest of the URL
	return q, token, nil
}

func number(name, text string, minimum, maximum uint32) (uint32, *protocol.Error) {
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil || uint32(n) < minimum || uint32(n) > maximum {
		return 0, protocol.Errorf(protocol.BadArgument, "%s is %.20q; use a whole number from %d to %d", name, text, minimum, maximum)
	}
	return uint32(n), nil
}
