package admin

import (
	"encoding/json"
	"net/http"
	"reflect"
	"strings"

	"github.com/barrage-im/barrage/federation/access"
	"github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/federation/webhook"
	"github.com/barrage-im/barrage/filter/bundle"
	"github.com/barrage-im/barrage/filter/remote"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/experience"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
	"github.com/barrage-im/barrage/protocol/httpapi/roomjson"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// describe makes the OpenAPI document of the routes.
func describe(routes []route) ([]byte, error) {
	list := make([]rest.Route, len(routes))
	for i, r := range routes {
		list[i] = r.Route
		list[i].Statuses = r.statuses()
		if r.Pattern == putWebhookPattern {
			list[i].Callback = &rest.Callback{
				Name: "events", Description: "Events of rooms and regions, at least once.", URL: "url", Headers: signedBy{}, Body: webhook.Payload{},
			}
		}
	}

	return json.Marshal(rest.Describe(rest.API{
		Title: "Barrage admin API", Version: ops.Version().Version,
		Description: "Shows and runs the regions, rooms and policies of a cluster. Every operation names the role that it needs: viewer, moderator, operator or admin, each of which may do all that those before it may. " +
			"Later versions may add values to the enums in responses.",
		Token: "A token with the claim admin.", Failure: problem{},
		Enums: roomjson.WithEnums(map[string][]string{
			"action":   rpc.Actions,
			"sanction": {protocol.Mute, protocol.Ban},
			"state":    {rpc.RegionActive, rpc.RegionDraining, rpc.RegionDrained, rpc.RegionLost},
			"obstacle": {region.LastActive, region.NoEdge, region.NoLeader, region.NoQuorum},
			"service":  experience.States(),
			"health":   {region.Healthy, region.Degraded, region.Down, region.Unknown},
			"part":     service.DrillParts,
			"mode":     {bundle.Enforce, bundle.Report},
			"event":    webhook.EventTypes(),

			"drill_verdict": service.Verdicts,
		}),
		Types: map[string]any{"message": (*eventMessage)(nil)},
		Names: map[reflect.Type]string{
			reflect.TypeFor[roomjson.Message]():     "MessageCopy",
			reflect.TypeFor[remote.RolloutStatus](): "Uptake", // the released name, which generated clients use
		},
	}, list))
}

// An eventMessage is a message in a webhook's event.
type eventMessage roomjson.Message

// signedBy has the headers of a webhook's request.
type signedBy struct {
	ID        string `header:"Webhook-Id" doc:"the same when the request is repeated"`
	Time      string `header:"Webhook-Timestamp" doc:"when it was sent, in Unix seconds"`
	Signature string `header:"Webhook-Signature" doc:"as in Standard Webhooks"`
}

// statuses returns what an operation may return besides 200.
func (r *route) statuses() map[int]string {
	all := map[int]string{
		http.StatusBadRequest:         "The request is not valid.",
		http.StatusTooManyRequests:    "Too many requests.",
		http.StatusServiceUnavailable: "It cannot be done now; try again.",
		http.StatusGatewayTimeout:     "Core did not answer in time; a change may have been made.",
	}
	if r.role != access.Public {
		all[http.StatusUnauthorized] = "The token is missing or not valid."
		all[http.StatusForbidden] = "The token's role is too low."
	}

	isChange := r.Method() != http.MethodGet
	hasPathParameter := strings.Contains(r.Path(), "{")
	if isChange {
		all[http.StatusRequestEntityTooLarge] = "The request is too large."
	}
	if hasPathParameter || r.Pattern == startDrillPattern {
		all[http.StatusNotFound] = "It does not exist, or no longer."
	}
	if isChange || hasPathParameter {
		all[http.StatusConflict] = "The cluster's state does not allow it, or has changed."
	}
	return all
}
