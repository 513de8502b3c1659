//go:build !plantedbugs

package msglog

import "iter"

// The hooks of planted.go do nothing in a normal build.

func plantForgottenKey(*KeyHash) {}

func plantReusedSeq(iter.Seq[*Log]) {}
