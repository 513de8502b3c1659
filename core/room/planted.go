//go:build plantedbugs

package room

import "os"

// This file contains deliberate bugs, which the end-to-end check must find. They are only in binaries that are built
// with the tag plantedbugs, and are active only if BARRAGE_PLANT names one.
//
// forget-keys violates the guarantee that a message is stored exactly once (C2). Message keys are not part of the
// stored state, so after a restart, or after a snapshot from a peer, a retried publish is appended again.
//
// reuse-seq violates the guarantee that a seq has only one message (C1), and therefore also that no acknowledged
// message is lost (C4). A loaded room loses its newest block, and assigns the same seqs to the next messages.
//
// moved-looks-dropped: a shard does not tell readers with older routes that a cut has taken rooms from it.
var (
	plantDropped = os.Getenv("BARRAGE_PLANT") == "moved-looks-dropped"
	plantForget  = os.Getenv("BARRAGE_PLANT") == "forget-keys"
	plantReuse   = os.Getenv("BARRAGE_PLANT") == "reuse-seq"
)

// plantForgottenKey replaces the hash of a loaded key by one that matches no publish.
func plantForgottenKey(h *keyHash) {
	if plantForget {
		*h = keyHash{}
	}
}

// plantReusedSeq removes the newest block of every loaded room that has at least two.
func plantReusedSeq(s *Shard) {
	if !plantReuse {
		return
	}
	for _, r := range s.rooms {
		if r.blocks.len() < 2 || r.blocks.at(r.blocks.len()-1).first < max(r.first, r.keys.first) {
			continue
		}
		r.forgetNewest()
	}
}

func (r *room) forgetNewest() {
	newest := *r.blocks.at(r.blocks.len() - 1)
	if r.front == newest.first {
		r.front, r.frontTime = 0, 0
	}
	for range newest.count {
		r.bytes -= uint64(*r.sizes.at(r.sizes.len() - 1))
		r.keys.clear(r.keys.at(r.head), r.head)
		r.keys.kept.items = r.keys.kept.items[:len(r.keys.kept.items)-1]
		r.sizes.items = r.sizes.items[:len(r.sizes.items)-1]
		r.head--
	}
	r.blocks.items = r.blocks.items[:len(r.blocks.items)-1]
}
