//go:build !plantedbugs

package replica

import "github.com/hashicorp/raft"

// The hooks of planted.go do nothing in a normal build.

func plantEarlyAck(*raft.ApplyFuture, []byte) {}

func plantEarlyApply(*Shard, []*raft.Log) {}

const plantedSecondGroup, plantedForgottenVotes = false, false
