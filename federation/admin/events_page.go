package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/cluster/headroom"
	"github.com/barrage-im/barrage/protocol/format/schedule"
)

// eventsCacheTime is how long all requests for /events get the same response, also if it is an error.
// No predictor polls more often than that.
const eventsCacheTime = time.Second

// An eventsPage is the last response for /events. That page needs no token, so the number of its
// requests must not decide how often core is called.
type eventsPage struct {
	lock chan struct{} // a lock that a request can stop waiting for; guards the fields below
	at   time.Time     // when core responded
	body []byte        // never changed, only replaced
	err  error
}

// ServeEvents serves the events and the regions' demands to predictors, on the ops listener.
// It requires no token, so it leaves out the names of the events.
func (a *API) ServeEvents(w http.ResponseWriter, r *http.Request) {
	body, err := a.cachedEvents(r.Context())
	if err != nil {
		problemOf(err).Write(w)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(body) // the client may have disconnected
}

func (a *API) cachedEvents(ctx context.Context) ([]byte, error) {
	p := &a.events
	select {
	case p.lock <- struct{}{}:
		defer func() { <-p.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if time.Since(p.at) >= eventsCacheTime {
		// Other requests share the response, so it must not depend on whether this client stays.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
		defer cancel()
		p.body, p.err = a.encodeEvents(ctx)
		p.at = time.Now()
	}
	return p.body, p.err
}

// encodeEvents includes invalid events, because a predictor may be of a newer version. An event
// that cannot be decoded is sent empty, so that predictors report it.
func (a *API) encodeEvents(ctx context.Context) ([]byte, error) {
	stored, err := service.ListEvents(ctx, a.core, "", time.Now())
	if err != nil {
		return nil, err
	}
	list := schedule.List{Events: make([]schedule.Event, len(stored))}
	for i := range stored {
		list.Events[i].Details = stored[i].Details
	}
	page := struct {
		schedule.List

		Regions map[string]headroom.Demand `json:"regions,omitempty"`
	}{List: list}
	if s := a.cluster.Latest(); s.Err == nil {
		page.Regions = headroom.New(s.State).Demands()
	}
	return json.Marshal(page)
}
