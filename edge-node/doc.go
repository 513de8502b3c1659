// Package edgenode is the edge: the gateway that clients connect to. An edge stores no messages.
// It authenticates clients, checks what they publish, passes it to core, and fans out each room's
// messages to its members. This package only has the configuration, the listeners and the wiring.
//
// # Packages
//
//	session            one connection: frames, handshake, joined rooms, order numbers; draining
//	sse                a room as Server-Sent Events: an HTTP response that acts as a connection
//	handshake          makes new connections wait for a scheduler slot before any cryptography
//	api                the server API: HTTP requests from applications' back ends
//	sharedport         tells back ends from clients, where both use the same port
//	tracks             the comments of recorded videos over HTTP, for players; their cache
//	rooms              what a user does, with or without a connection: rights, rate limits,
//	                   publishing, pages, moderation, settings, the review queue
//	hub                one tail of recent messages for each room, and the fan-out to members
//	upstream           the connection to core: ordered lanes up, feeds down, the cluster's state
//	overload           admits work by priority when CPU time, a queue or memory is short
//	auth               verifies tokens, and remembers which are revoked
//	admission          asks the application who may connect and join
//	rules              filter rules, and the client of the moderation hook
//	backend            signed HTTP calls with a circuit breaker, for admission and rules
//	rebalance          when an edge with too many clients asks some to move, and which
//	activity           measures the service that users get, and reports it to core
//	routing            which other edges a client can use, and when it should reconnect
//	heartbeat          learns how long networks keep idle connections; pure
//	heartbeat/monitor  sends heartbeats, and shares what was learnt with other edges
//	limit              token buckets and counters with bounded memory
//	coretest           core's state machine in memory, with fault injection, for tests
//
// Package protocol/transport has the sockets, and the table of transports.
//
// # A message
//
//	up:    transport → session → rooms → upstream → core
//	                       api → rooms
//	down:  core → upstream → hub → transport, sse
//
// On the way up, a [rooms.Sender] checks rights, fields, sanctions, the rate limit, the filter
// rules and the spam rules. A message that needs the moderation hook waits in a queue, and so do the publisher's
// later messages to that room. Upstream then appends it to the lane of the room's shard, and
// sends it again after a reconnect or an election. Core gives it a sequence number, and the
// response returns through the Sender.
//
// On the way down, the edge subscribes once to each room that has members here. The hub appends
// the room's records to its tail, encodes each batch once for each transport.Format in use, and
// writes those bytes to every member. A member has only a cursor. If its connection is busy, it
// catches up from the tail, then from core's history, and gets a gap if it is too far behind. A
// slow client therefore delays nobody, and has no queue of its own.
//
// # Goroutines and locks
//
// An idle connection has no goroutine and no timer in this part of the program. A session runs on
// the goroutine that calls it: a reader of the transport, a worker of the hub, the handler of
// core's responses, or the timing wheel that serves all sessions. These calls must not block, except
// the reader's, which delays only its own connection. Locks are taken in this order: a Sender's, a
// session's, a member group's in the hub, a room's.
//
// # Failures
//
// While core is unreachable, an edge buffers publishes for [Config.BufferTimeout] and then refuses them
// with a temporary error. Members stay connected. If other edges may still reach core, clients are
// asked to move there. Clients are also asked to move, spread over [Config.Drain], when the edge
// stops or its region is drained. They resume from their cursor and retry under the same keys, so
// a move neither loses nor duplicates a message.
package edgenode
