//go:build !plantedbugs

package room

// The hooks of planted.go do nothing in a normal build.

func plantForgottenKey(*keyHash) {}

func plantReusedSeq(*Shard) {}

const plantDropped = false
