package replica

import "time"

// Traced describes a batch with a traced message.
type Traced struct {
	// ID is a trace's ID, for the histogram of commits.
	ID string

	// Set when the batch's done is called, if it was proposed.
	Proposed time.Time
	Index    uint64 // of the entry; 0: unknown
}

// SubmitTraced is Submit for a batch with a traced message. The caller must not use t until done is called.
func (s *Shard) SubmitTraced(t *Traced, bytes []byte, done Done) {
	if err := s.proposer.submit(commandBatch{bytes: bytes, done: done, traced: t}); err != nil {
		s.refuse(err, done)
	}
}

// trace stores in the traced batches of an entry when it was proposed. It returns the ID of one of their traces;
// most entries have none. Call it only after the entry has its outcome.
func (p *proposal) trace() (id string) {
	for i := range p.batches {
		if t := p.batches[i].traced; t != nil {
			t.Proposed = p.began
			t.Index = p.future.Index()
			id = t.ID
		}
	}
	return id
}
