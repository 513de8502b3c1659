// Package protocol is what Barrage processes and clients must agree on: the client wire
// protocol with its encodings, names, codes and limits. It does no I/O. The transports,
// the SDK and the internal schemas are packages below it.
package protocol

import "time"

// Limits of the protocol, each with its unit and reason. Operators may lower some of them
// in the edge's configuration, but none can be raised above these values.
const (
	// MaxClientFrame bounds a frame from a client, in bytes. It fits one message of
	// MaxMessage with space for names and a token, and limits the memory that an
	// unauthenticated client can use.
	MaxClientFrame = 64 << 10
	// MaxServerFrame bounds a frame to a client, in bytes. A batch, a history
	// page and a joined reply stay below it.
	MaxServerFrame = 1 << 20
	// MaxMessage bounds text + data of one message, in bytes. Chat lines are a hundred
	// times smaller; larger content belongs in an object store.
	MaxMessage = 32 << 10
	// MaxToken bounds a token, in bytes: common identity providers stay below 4 KiB.
	MaxToken = 16 << 10
	// MaxRoomName bounds a room name, in bytes.
	MaxRoomName = 128
	// MaxUser bounds a user id, in bytes.
	MaxUser = 128
	// MaxName bounds a display name, in bytes.
	MaxName = 128
	// MaxKey bounds a publish key, in bytes: a UUID in any spelling fits.
	MaxKey = 64
	// MaxKind bounds a message kind, in bytes.
	MaxKind = 32
	// MaxHistory bounds the messages of one history page.
	MaxHistory = 1000
	// MaxRecent bounds the recent messages a join may request.
	MaxRecent = 200
	// MaxMembers bounds the members of one page.
	MaxMembers = 1000
	// MaxRooms bounds the rooms of one session.
	MaxRooms = 256
	// MaxOutstanding bounds a session's publishes that have no response yet.
	MaxOutstanding = 1024
	// MaxSeq keeps seq exact in JSON numbers (2^53-1).
	MaxSeq = 1<<53 - 1
	// KeyWindow is how long retries of a publish under the same key are recognised. The
	// SDK gives up earlier, after MaxPublishTimeout.
	KeyWindow = 2 * time.Minute
	// MaxPublishTimeout bounds a publish's timeout_ms.
	MaxPublishTimeout = time.Minute
	// MaxReason bounds a moderator's reason, in bytes: one or two sentences, which are
	// stored with every sanction and sent to every edge.
	MaxReason = 256
	// MaxSanction bounds the duration of a temporary mute or ban. Set no duration for a
	// permanent one.
	MaxSanction = 10 * 365 * 24 * time.Hour
	// MaxSlowMode bounds the interval between two messages of a user.
	MaxSlowMode = 24 * time.Hour
)
