// Package federation is the process through which people and programs manage a cluster. It serves
// the admin API, the console and endpoint discovery, and it delivers webhooks. This package reads the
// configuration and connects the packages below it.
//
// # No state
//
// Core stores everything: the state of regions, the webhooks, and how far each webhook has been
// served. So any number of federation processes may run in any region, and they do not know of each
// other. They are not on the path of a message. If all of them stop, rooms keep working and events
// wait in core.
//
// # The admin API
//
// A request passes through four packages. Core carries it out, and its audit log names both this
// process and the person for whom it called.
//
//	access    verifies the caller's token, and reads the role from it
//	admin     one table of routes, with the role that each needs; the OpenAPI document comes from it
//	service   implements each action, for the API and the commands, and has the JSON that they share
//	cluster   calls the Operator service of any core node that responds
//
// Draining a region only changes its state in core. Edges and leaders see the new state and move on
// their own, so a drain finishes even if this process stops.
//
//	region    evaluates core's state: what prevents a drain, whether it is complete, the endpoints, health
//	forecasts passes the nearby predictors' forecasts to the memory of the core nodes
//	drills    watches every drill, and stores its timeline and verdict in core
//	console   a web page; an ordinary client of the API, with no rights of its own
//	signin    the console's sign-in by OpenID Connect; its sessions are tokens that access accepts
//
// # Webhooks
//
// Package webhook reads events from the leader of each shard, and posts them in order until the
// receiver accepts them. A leader admits one reader for each webhook and queue, which is how several
// processes share the work. Delivery is at least once: after a failure, the next reader continues
// from the position that core has stored. See "Events for webhooks" in docs/internals/design.md.
//
// # Commands
//
// The commands are in cmd. "barrage room", "barrage region" and "barrage placement" call package
// service with a connection to a core node. "barrage event" and "barrage webhook" are clients of the
// admin API. Webhooks are managed by package webhook, because that needs this process's keys.
//
// "barrage core" and "barrage filter" belong to parts that cannot import this one. What they share
// with the admin API is in core itself, and in protocol/rpc, protocol/cluster/survey and filter/remote.
package federation
