package api

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/format/comments"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
	"github.com/barrage-im/barrage/protocol/httpapi/roomjson"
	"github.com/barrage-im/barrage/protocol/ops"
)

// describe makes the OpenAPI document of the routes.
func describe(routes []route) ([]byte, error) {
	list := make([]rest.Route, len(routes))
	for i, r := range routes {
		list[i] = r.Route
		list[i].Statuses = statuses(slices.Concat(anyRequest, r.refusals))
	}
	var errorNames []string
	for _, code := range protocol.Codes() {
		if code < protocol.CloseDraining {
			errorNames = append(errorNames, code.Name())
		}
	}
	return json.Marshal(rest.Describe(rest.API{
		Title: "Barrage server API", Version: ops.Version().Version,
		Description: "For applications' servers: publishes messages, reads rooms and moderates them. Every operation names the verb that the token must allow in the room. " +
			"Later versions may add values to the enums in responses. The document of the admin API describes the events of webhooks.",
		Token: "A token with grants for rooms, signed by the application's server.", Failure: Refusal{},
		Enums: roomjson.WithEnums(map[string][]string{
			"error":    errorNames,
			"action":   {protocol.Retract, protocol.Purge, protocol.Mute, protocol.Unmute, protocol.Ban, protocol.Unban, protocol.Slow, protocol.Approve, protocol.Deny, protocol.Report, protocol.Clear},
			"sanction": {protocol.Mute, protocol.Ban},
			"queue":    {protocol.StateWaiting, protocol.StateDecided},
			"verdict":  {protocol.VerdictMask, protocol.VerdictShadow},
			"survive":  {"zone", "region"},
		}),
		Limits: map[string]int64{
			"room": protocol.MaxRoomName, "user": protocol.MaxUser, "key": protocol.MaxKey, "kind": protocol.MaxKind, "text": protocol.MaxMessage,
			"reason": protocol.MaxReason, "duration": protocol.MaxSanction.Milliseconds(), "messages": maxMessages, "rooms": maxRooms,
			"review": protocol.MaxReviewPage, "sanctions": protocol.MaxSanctionsPage, "comments": comments.MaxBatch, "copied": maxCopied,
		},
	}, list))
}

// statuses returns the HTTP statuses of codes, each with the names of its codes.
func statuses(codes []protocol.Code) map[int]string {
	meanings := map[int]string{}
	for _, code := range slices.Sorted(maps.Keys(errorResponses)) {
		if status := errorResponses[code].status; slices.Contains(codes, code) {
			meanings[status] = strings.TrimPrefix(meanings[status]+", "+code.Name(), ", ")
		}
	}
	return meanings
}
