//go:build plantedbugs

package msglog

import (
	"iter"
	"os"

	"github.com/barrage-im/barrage/core/room/container"
)

// These are deliberate bugs: see planted.go in core/room.

// plantForgottenKey replaces the hash of a loaded key by one that matches no publish.
func plantForgottenKey(h *KeyHash) {
	if os.Getenv("BARRAGE_PLANT") == "forget-keys" {
		*h = KeyHash{}
	}
}

// plantReusedSeq removes the newest block of every loaded room that has at least two.
func plantReusedSeq(logs iter.Seq[*Log]) {
	if os.Getenv("BARRAGE_PLANT") != "reuse-seq" {
		return
	}
	for l := range logs {
		if l.blocks.Len() < 2 || l.blocks.At(l.blocks.Len()-1).first < max(l.first, l.keys.first) {
			continue
		}
		l.dropNewest()
	}
}

func (l *Log) dropNewest() {
	newest := *l.blocks.At(l.blocks.Len() - 1)
	if l.front == newest.first {
		l.front, l.frontTime = 0, 0
	}
	for range newest.count {
		l.bytes -= uint64(*l.sizes.At(l.sizes.Len() - 1))
		l.keys.clear(l.keys.at(l.head), l.head)
		dropLast(&l.keys.kept)
		dropLast(&l.sizes)
		l.head--
	}
	dropLast(&l.blocks)
}

func dropLast[T any](q *container.Queue[T]) {
	items := q.Items()
	*q = container.Queue[T]{}
	for _, item := range items[:len(items)-1] {
		q.Push(item)
	}
}
