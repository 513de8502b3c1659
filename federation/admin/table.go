package admin

import (
	"context"

	"github.com/barrage-im/barrage/federation/access"
	"github.com/barrage-im/barrage/protocol/httpapi/export"
	"github.com/barrage-im/barrage/protocol/httpapi/roomjson"
)

const (
	putWebhookPattern = "PUT /v1/webhooks/{webhook}"
	startDrillPattern = "POST /v1/drill"
)

// table has all operations of the API and the roles that they need. A viewer sees
// machines and numbers. A moderator also sees users and their messages.
//
// Operations that are declared with strictOp refuse unknown options, so that an invented "dry_run" is never ignored.
func (a *API) table() []route {
	return []route{
		op(access.Public, "GET /v1/endpoints", "Where clients should connect, the best first. For clients; needs no token.", a.endpoints),
		op(access.Viewer, "GET /v1/me", "The user and role of your token.", a.me),

		op(access.Viewer, "GET /v1/problems", "What users experience in each region, everything that needs an operator with causes and runbooks, and which loss the cluster survives now.", problemsPage{a.cluster}.list),
		op(access.Viewer, "GET /v1/activity", "Live metrics: the health and traffic of each region, its edges, and the busiest rooms. An unknown value is null.", a.activity),
		op(access.Viewer, "GET /v1/capacity", "Each region's load, edges and forecasts, and whether the cluster could lose it now.", a.capacity),
		op(access.Viewer, "GET /v1/versions", "The versions that each region runs, its wave, and whether a rollout has reached it.", a.versions.list),
		op(access.Operator, "GET /v1/heartbeats", "How long idle connections survive in the clients' networks. A class may name an address prefix.", a.heartbeats),
		op(access.Viewer, "GET /v1/regions", "All regions: state, sessions, leaders, and reasons not to drain them.", a.listRegions),
		op(access.Viewer, "GET /v1/regions/{region}", "One region.", a.showRegion),
		op(access.Operator, "POST /v1/regions/{region}/drain", "Move the region's clients and leaders to other regions. When none are left, the region is drained.", a.drain),
		op(access.Operator, "POST /v1/regions/{region}/return", "Return the region to service.", a.returnRegion),
		op(access.Operator, "POST /v1/regions/{region}/lose", "Mark the region as lost, because it can no longer be reached.", a.lose),
		op(access.Operator, "PUT /v1/regions/{region}/endpoints", "Set the client URLs of the region's load balancers; with an empty list, clients get the URLs of its edges.", a.setEndpoints),
		op(access.Operator, "PUT /v1/regions/{region}/rebalancing", "Pause or resume the rebalancing of clients between the region's edges.", a.setRebalancing),

		op(access.Viewer, "GET /v1/nodes", "All core nodes.", a.listNodes),
		strictOp(access.Admin, "DELETE /v1/nodes/{node}", "Remove a core node for good, unless a shard would lose its majority. Then stop it.", a.removeNode),
		op(access.Viewer, "GET /v1/edges", "All edges that are attached to core.", a.listEdges),
		op(access.Viewer, "GET /v1/shards", "All shards, with their leaders and voters.", a.listShards),
		op(access.Operator, "POST /v1/shards/{shard}/transfer", "Transfer the leadership of a shard.", a.transfer),
		strictOp(access.Admin, "POST /v1/shards/{shard}/recover", "Plan or carry out the replacement of a room shard that has lost its quorum. The work continues if the request times out.", a.recovery.recover),
		op(access.Viewer, "GET /v1/placements", "All placements: where their rooms should be, where they are, and the progress of changes.", a.listPlacements),
		op(access.Viewer, "GET /v1/placements/{placement}", "One placement.", a.showPlacement),
		strictOp(access.Admin, "POST /v1/placements/{placement}", "Add a placement, which policies can then choose. By default it has three voters, and survives the loss of a region.", a.addPlacement),
		strictOp(access.Operator, "PATCH /v1/placements/{placement}", "Change the fields that the body has; regions needs the role admin. Leaders and replicas follow afterwards: see steps.", a.changePlacement),
		strictOp(access.Admin, "DELETE /v1/placements/{placement}", "Remove a placement that no policy chooses.", a.removePlacement),
		strictOp(access.Operator, "POST /v1/shards/{shard}/split", "Begin to move half of a shard's rooms to a new shard. Shards are never merged.", a.splitShard),
		strictOp(access.Operator, "DELETE /v1/shards/{shard}/split", "Take back a split that is not done yet.", a.cancelSplit),
		strictOp(access.Operator, "PUT /v1/moves", "Pause or resume the splits of shards and the moves of replicas, in all placements.", a.pauseMoves),
		op(access.Viewer, "GET /v1/replicas", "The disk and the problems of each core node, and how far its replicas are.", a.listReplicas),
		strictOp(access.Operator, "POST /v1/replicas/compare", "Have all replicas calculate a checksum of their state, and compare them.", a.compare),
		op(access.Viewer, "GET /v1/level", "The level that the cluster uses, and why it is not a higher one.", a.showLevel),
		strictOp(access.Admin, "PUT /v1/level", "Pin the level, or let it rise at once. After it has risen, older versions cannot run.", a.decideLevel),

		op(access.Viewer, "GET /v1/drill", "The running drill, or the last one.", a.showDrill),
		op(access.Viewer, "GET /v1/drills", "The last 50 drills, the newest first, each with its timeline and verdict.", a.listDrills),
		strictOp(access.Operator, startDrillPattern, "Cause a real outage, which begins in a second and ends by itself. It starts no test clients.", a.startDrill),
		strictOp(access.Operator, "DELETE /v1/drill", "Abort the running drill. This needs no quorum.", a.endDrill),

		op(access.Viewer, "GET /v1/filters", "The sets of word lists, and which version each edge applies.", a.listFilters),
		strictOp(access.Admin, "PUT /v1/filters/{set}", "Store a signed bundle of word lists, and wait up to 10 s for the edges to apply it.", a.pushFilter),
		strictOp(access.Admin, "DELETE /v1/filters/{set}", "Remove a set of word lists from all regions.", a.removeFilter),

		op(access.Viewer, "GET /v1/rooms", "Rooms by name, in pages.", a.listRooms),
		op(access.Viewer, "GET /v1/rooms/{room}", "One room, with its policy and the failures that it survives.", a.showRoom),
		op(access.Moderator, "GET /v1/rooms/{room}/members", "Members of a room, in pages.", a.members),
		op(access.Moderator, "GET /v1/rooms/{room}/history", "Messages of a room.", a.history),
		op(access.Moderator, "GET /v1/rooms/{room}/moderation", "Muted and banned users of a room.", a.moderation),
		op(access.Moderator, "POST /v1/rooms/{room}/moderation", "Mute or ban a user, retract a message, set a room's slow mode, or decide an item of its review queue.", a.moderate),
		op(access.Moderator, "GET /v1/rooms/{room}/review", "The messages that wait for a moderator, or were decided by one, in pages.", a.review),
		op(access.Moderator, "GET /v1/rooms/{room}/settings", "A room's own settings.", a.settings),
		strictOp(access.Moderator, "PATCH /v1/rooms/{room}/settings", "Change the settings that the body has; null resets one. The response has all of them.", a.configure),
		op(access.Moderator, "GET /v1/rooms/{room}/export", export.Summary, a.export),
		strictOp(access.Operator, "DELETE /v1/rooms/{room}", roomjson.DeleteSummary, a.deleteRoom),
		op(access.Operator, "POST /v1/users/{user}/erase", "Retract everything that a user has written, in all rooms or in those of a pattern. It may be repeated.", a.erase),

		op(access.Moderator, "POST /v1/users/{user}/disconnect", "End a user's connections to all edges and, with revoke, refuse the user's tokens from before.", a.disconnect),

		op(access.Viewer, "GET /v1/policies", "Policies of rooms, by patterns of names.", a.policies),
		op(access.Admin, "PUT /v1/policies", "Replace the policies, unless their version has changed in the meantime. Rooms follow their placements afterwards: see GET /v1/placements.", a.setPolicies),
		strictOp(access.Admin, "PATCH /v1/policies", "Add or replace the policies of some patterns, and keep the others.", a.applyPolicies),
		op(access.Admin, "POST /v1/policies/plan", "What PUT /v1/policies would do to rooms with the same body. It changes nothing.", a.planPolicies),
		op(access.Moderator, "GET /v1/policies/versions", "The stored versions of the policies, and who set them.", a.policyHistory),
		op(access.Viewer, "GET /v1/policies/versions/{version}", "The policies of one version.", a.policyVersion),
		op(access.Viewer, "GET /v1/policies/diff", "The difference between two versions of the policies.", a.diffPolicies),

		op(access.Operator, "GET /v1/webhooks", "All webhooks, without their secrets.", a.listWebhooks),
		op(access.Admin, "GET /v1/webhooks/{webhook}", "One webhook, with the keys that verify its signatures.", a.showWebhook),
		op(access.Admin, putWebhookPattern, "Add a webhook, or replace it.", a.putWebhook),
		strictOp(access.Admin, "DELETE /v1/webhooks/{webhook}", "Remove a webhook. What was not delivered is lost.", a.removeWebhook),
		op(access.Operator, "POST /v1/webhooks/{webhook}/test", "Send one event of type webhook.test now. If the receiver takes it, waiting events follow at once.", a.testWebhook),
		op(access.Operator, "POST /v1/webhooks/{webhook}/replay", "Send recent events again, with the same ids. The response says how far back they are still kept.", a.replayWebhook),
		op(access.Operator, "GET /v1/webhooks/{webhook}/deliveries", "The last 100 requests of this process to the receiver, the newest first.", a.webhookDeliveries),

		op(access.Viewer, "GET /v1/events", "Announced events, by name, each with its next occurrence.", a.listEvents),
		op(access.Viewer, "GET /v1/events/{event}", "One announced event.", a.showEvent),
		op(access.Moderator, "PUT /v1/events/{event}", "Announce an event, or replace it. The predictors ask for its size in time for its start.", a.putEvent),
		strictOp(access.Moderator, "DELETE /v1/events/{event}", "Remove an announced event. Events that are over are removed automatically.", a.removeEvent),

		op(access.Moderator, "GET /v1/audit", "Audit log: who changed what. The newest records, in order of time.", a.audit),
	}
}

// nothing is the input of an operation without parameters.
type nothing struct{}

// me returns the caller's user and role.
func (a *API) me(ctx context.Context, _ *nothing) (*access.Caller, error) {
	caller, _ := ctx.Value(callerKey{}).(*access.Caller)
	return caller, nil
}
