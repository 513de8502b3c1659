package msglog

import "github.com/barrage-im/barrage/protocol/rpc"

// A room that is kept forever has no retention, so no timer wakes it. A quota bounds it instead.

// ApplyPolicy turns a room's retention off or on, as its policy says.
func (l *Log) ApplyPolicy(p *rpc.Policy) {
	kept := rpc.KeepsForever(p, l.name, l.kept) && l.tx.Level >= rpc.LevelTracks
	newlyKept := kept && !l.kept
	l.kept = kept
	if !kept {
		l.freed = 0
	}
	if newlyKept && l.oldest != 0 {
		l.planErasing(1, l.head) // earlier retractions have relied on retention
	}
}

// OverQuota reports whether a body of this size would take a room beyond its quota. Retractions are never refused for that.
func (l *Log) OverQuota(p *rpc.Policy, size int) bool {
	if !l.kept {
		return false
	}
	messages, bytes := rpc.QuotaOf(p)
	atMessageLimit := l.head+1-l.first >= min(messages+l.freed, rpc.MaxQuotaMessages)
	return atMessageLimit || l.bytes+uint64(size) > bytes
}

// freeQuota stops counting a message whose text was erased. Its tombstone stays, so rpc.MaxQuotaMessages still counts it.
func (l *Log) freeQuota(purged bool) {
	if !l.kept || l.tx.Level < rpc.LevelFreedQuota {
		return
	}
	l.freed++
	if !purged {
		l.freed++ // the message that retracted it no longer counts either
	}
}

// Kept reports whether retention is off.
func (l *Log) Kept() bool { return l.kept }
