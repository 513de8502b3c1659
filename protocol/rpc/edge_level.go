package rpc

// EdgeLevel returns the highest level that an edge understands. Edges report it from
// level 3 on; the levels before that ask nothing of them.
func EdgeLevel(e *Edge) uint32 { return max(e.GetLevel(), LevelClusterID-1) }
