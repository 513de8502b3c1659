// Package tracing records what a core node does with traced messages, and finds the spans of a message on all nodes.
// The edges choose which messages are traced.
package tracing

import (
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Recorder records the spans of this node, and keeps the newest ones of its edges too.
type Recorder struct {
	tracer *trace.Tracer
	kept   spans
	shards *shards.Set
	peers  *peers.Pool
	log    *slog.Logger
}

// Start returns a recorder. Close ends it.
func Start(set *shards.Set, pool *peers.Pool, log *slog.Logger, reg prometheus.Registerer) (r *Recorder, err error) {
	self := set.Self()
	r = &Recorder{shards: set, peers: pool, log: log}
	r.tracer, err = trace.Start(trace.Options{
		Service: "barrage-core", Instance: self.GetId(), Region: self.GetRegion(), Version: self.GetVersion(), Keep: r.Record,
	}, log, reg)
	if err != nil {
		return nil, err
	}
	return r, nil
}

// Close exports the remaining spans, and waits for the exporter.
func (r *Recorder) Close() { r.tracer.Close() }

// Submit proposes an edge batch with traced messages, and records a span with the outcome of each of them.
func (r *Recorder) Submit(shard *replica.Shard, edge uint64, p *rpc.Proposal, done replica.Done) {
	commands := p.GetCommands()
	traces := p.GetTraces()[:min(len(p.GetTraces()), maxTraces)]
	if shard.Allows(rpc.LevelTraces) {
		commands = room.AppendTraces(commands, traces)
	}

	first := p.GetFirst()
	received := time.Now()
	tracedEntry := &replica.Traced{}
	if parent, ok := trace.Read(traces[0].GetContext()); ok {
		tracedEntry.ID = parent.ID()
	}

	shard.SubmitTraced(tracedEntry, room.AppendEdgeBatch(nil, edge, p.GetGeneration(), first, commands), func(i int, effects any, err error) {
		now := time.Now()
		for _, t := range traces {
			if parent, ok := trace.Read(t.GetContext()); ok {
				c := commit{shard: shard.ID(), about: tracedEntry, received: received, ended: now}
				r.committed(&c, parent, int(t.GetOrdinal()-first), i, effects, err)
			}
		}
		done(i, effects, err)
	})
}

// A commit covers an entry from its arrival at this node, the shard's leader, until its outcome.
type commit struct {
	shard           uint32
	about           *replica.Traced // has the entry's log index, and the time at which it was proposed
	received, ended time.Time
}

// committed records a span for one traced command. batch is the index of its edge batch in the log entry, and command is
// its index in that edge batch.
func (r *Recorder) committed(c *commit, parent trace.Context, command, batch int, effects any, err error) {
	span := trace.Begin(parent, trace.SpanCommit, trace.Internal, c.received)
	span.Set(trace.AttrShard, uint64(c.shard))
	if !c.about.Proposed.IsZero() {
		span.Event(trace.EventProposed, c.about.Proposed)
		span.Set(trace.AttrEntry, c.about.Index)
	}

	if err != nil {
		span.Fail(err.Error())
		r.log.Info("a traced message was not committed by this node", "trace_id", span.ID(), "shard", c.shard, "error", err)
	} else if why := outcomeOf(span, effects.(*room.Effects), batch, command); why != "" {
		span.Fail(why)
	}

	span.End(c.ended)
	r.tracer.Record(span)
}

// outcomeOf adds an entry's result for one command to the span. It returns the reason if the command did not succeed.
func outcomeOf(span *trace.Span, effectsOfEntry *room.Effects, batch, command int) (why string) {
	commandsInEntry := 0
	for i := range effectsOfEntry.EdgeBatches {
		commandsInEntry += len(effectsOfEntry.EdgeBatches[i].Results)
	}
	span.Set(trace.AttrTogether, commandsInEntry)

	r := effectsOfEntry.EdgeBatches[batch]
	if r.Reset != protocol.OK || command < 0 || command >= len(r.Results) {
		return r.Reset.Name()
	}

	res := r.Results[command]
	span.Seq = res.GetSeq()
	if res.GetDuplicate() {
		span.Set(trace.AttrDuplicate, true)
	}
	if code := protocol.Code(res.GetCode()); code != protocol.OK {
		return code.Name()
	}
	return ""
}

// Applied records a span for traced messages that this node has applied as a follower.
func (r *Recorder) Applied(shard uint32, e *room.Effects) {
	for i := range e.Blocks {
		b := &e.Blocks[i]
		if len(b.Traces) == 0 {
			continue
		}

		select {
		case <-r.shards.Opened():
		default:
			return // the replicas are replaying their logs
		}
		own := r.shards.Get(shard)
		if own == nil || own.IsLeader() {
			return // the replica is replaying its log, or has recorded a commit span as the leader
		}

		// The span begins when the leader created the entry. That delay is measured by the shard's own time, so that a wrong
		// wall clock has no effect. It leaves out the network latency that even the fastest entries have.
		now := time.Now()
		delay := time.Duration(0)
		if ms, sure := own.Time(); sure {
			delay = max(0, time.Duration(ms-e.Time)*time.Millisecond)
		}

		for _, t := range b.Traces {
			parent, ok := trace.Read(t.GetContext())
			if !ok {
				continue
			}
			span := trace.Begin(parent, trace.SpanApply, trace.Internal, now.Add(-delay))
			span.Room = b.Room
			span.Seq = t.GetSeq()
			span.Set(trace.AttrShard, uint64(shard))
			span.End(now)
			r.tracer.Record(span)
		}
	}
}
