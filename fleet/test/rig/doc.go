// Package rig runs the real binary for end-to-end tests and benchmarks. It builds the binary
// once, starts processes and clusters on loopback, and runs a load whose history is checked:
//
//	c := rig.StartCluster(t, rig.ClusterOptions{Shards: 2})
//	l := rig.StartLoad(t, c, rig.LoadOptions{Rooms: 4, PerRoom: 3, Interval: 50 * time.Millisecond})
//	l.Progress(t, 100)
//	c.Cores[c.Leader(t)].Kill()
//	l.Progress(t, 100)
//	l.Finish(t)
//
// For another topology, begin with NewCluster and add the processes one by one. Package
// link delays connections.
//
// Functions that take a T fail it on errors, and stop what they have started when it ends. A
// failed test keeps the logs of its processes. A program that is not a test gets a T from a Scope.
package rig
