package api

import "time"

// Limits of the services, each with its unit and the reason for the number.
const (
	// beatEvery is the interval of heartbeats from a core node to its edges. A machine that loses power closes no
	// connection, so the edge notices only the silence, and until then its clients wait.
	beatEvery = time.Second
	// recoveryEvery is how often a node with problems checks whether it can tell an edge that they are over. Otherwise
	// edges would leave it for a node that has learnt of the new leader only a moment earlier.
	recoveryEvery = 100 * time.Millisecond
	// stateEvery is the shortest time between two control states that are sent to one edge. When thousands of edges
	// report new filter rules, the state changes thousands of times.
	stateEvery = 50 * time.Millisecond
	// maxDisconnects bounds the disconnected users in one frame to an edge, which then has at most 500 KB.
	maxDisconnects = 1000
	// maxHistoryReads bounds concurrent history reads, so that they do not slow down live messages on the disk. Feeds
	// that are behind and readers of events have separate limits of the same size.
	maxHistoryReads = 4
	// maxTrackReads bounds concurrent reads of comments. Anybody can cause them in a public track, so they must not
	// delay history.
	maxTrackReads = 2
	// maxCatalogBytes bounds the indexes of tracks in memory, to about 2,500,000 comments.
	maxCatalogBytes = 64 << 20
	// maxPageBytes bounds a history page, in bytes, so that it fits into a client frame.
	maxPageBytes = 768 << 10
	// defaultPage is the page size if the request names none.
	defaultPage = 100
	// maxRoomPage bounds the rooms of one list page.
	maxRoomPage = 500
	// maxLookedAt bounds the rooms that an edge may request at once.
	maxLookedAt = 500
	// maxPushes bounds the concurrent filter pushes through this node. Each keeps up to control.MaxBundle in memory.
	maxPushes = 2
	// maxBackups bounds the backups that this node sends at once: one of each content, and one by hand.
	maxBackups = 3
	// backupStall is how long a caller may accept nothing of its backup. Meanwhile the store cannot free disk space.
	backupStall = 10 * time.Minute
	// pushTimeout bounds one push: 64 chunks, each committed across regions, over an operator's slow connection.
	pushTimeout = time.Minute
	// maxFetches bounds the edges that fetch a bundle at the same time; further ones wait. Each fetch keeps one chunk
	// in memory (control.MaxChunk).
	maxFetches = 64
)
