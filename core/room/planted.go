//go:build plantedbugs

package room

import "os"

// This file and msglog/planted.go contain deliberate bugs, which the end-to-end check must find. They are only in binaries that are built
// with the tag plantedbugs, and are active only if BARRAGE_PLANT names one.
//
// forget-keys violates the guarantee that a message is stored exactly once (C2). Message keys are not part of the
// stored state, so after a restart, or after a snapshot from a peer, a retried publish is appended again.
//
// reuse-seq violates the guarantee that a seq has only one message (C1), and therefore also that no acknowledged
// message is lost (C4). A loaded room loses its newest block, and assigns the same seqs to the next messages.
//
// moved-looks-dropped: a shard does not tell readers with older routes that a split has taken rooms from it.
var plantDropped = os.Getenv("BARRAGE_PLANT") == "moved-looks-dropped"
