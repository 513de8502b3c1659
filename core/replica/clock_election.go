package replica

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/replica/election"
)

// Each vote carries the voter's election.Reading. So a new leader can choose the shard's time before its first entry,
// without another request. The reading is in the response's Peers, which Raft and older releases do not read.

// voterReadings are the readings of this replica's latest election.
type voterReadings struct {
	mu      sync.Mutex // guards the fields below
	term    uint64
	byVoter map[raft.ServerID]receivedReading
}

type receivedReading struct {
	election.Reading
	at time.Duration // by Clock.Count
}

// add keeps the reading of a vote, if it has one.
func (v *voterReadings) add(term uint64, voter raft.ServerID, encoded []byte, now time.Duration) {
	var reading election.Reading
	if _, err := binary.Decode(encoded, binary.BigEndian, &reading); err != nil {
		return
	}

	v.mu.Lock()
	defer v.mu.Unlock()
	if term > v.term {
		v.term = term
		v.byVoter = map[raft.ServerID]receivedReading{}
	}
	if term == v.term {
		v.byVoter[voter] = receivedReading{reading, now}
	}
}

// at returns the readings of a term's election, as they would be now.
func (v *voterReadings) at(term uint64, now time.Duration) []election.Reading {
	v.mu.Lock()
	defer v.mu.Unlock()
	if term != v.term {
		return nil
	}

	var readings []election.Reading
	for _, received := range v.byVoter {
		readings = append(readings, received.After((now - received.at).Milliseconds()))
	}
	return readings
}

// reading returns what this replica knows of the time. If the shard has none yet, that is the wall-clock time.
func (c *shardClock) reading() (reading election.Reading, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	reading = election.Reading{Term: c.term, TimeMS: c.nowLocked(), Sure: c.sure}
	if c.sure {
		reading.EstimateMS = reading.TimeMS
	} else if c.saved.term == c.term && c.term != 0 {
		// Assume that the shard's time is as far behind the wall clock as it was when the clock was saved.
		reading.EstimateMS = c.clock.Wall().UnixMilli() - c.saved.behindMS
	}
	return reading, c.known
}

// addClockToVoteResponse returns a channel for Raft's response to a vote request. It adds this replica's reading to the
// response, and forwards it.
func (s *Shard) addClockToVoteResponse(to chan<- raft.RPCResponse) chan<- raft.RPCResponse {
	responses := make(chan raft.RPCResponse, 1)
	s.run(func(ctx context.Context) {
		select {
		case response := <-responses:
			vote, isVote := response.Response.(*raft.RequestVoteResponse)
			if reading, known := s.clock.reading(); isVote && known {
				vote.Peers, _ = binary.Append(nil, binary.BigEndian, reading) // it has a fixed size
			}
			to <- response // it has space for one response
		case <-ctx.Done():
		}
	})
	return responses
}

// updateClockFromEntries follows the time of a new term as soon as its entries arrive. They may be committed, and this
// node may be elected before it applies them.
func (s *Shard) updateClockFromEntries(entries []*raft.Log) {
	for _, entry := range slices.Backward(entries) {
		if entry.Term <= s.clock.newestTerm() {
			return
		}
		s.clock.observe(entry.Term, s.timeOf(entry))
	}
}

// timeOf returns the time of an entry, or 0 if it has none.
func (s *Shard) timeOf(entry *raft.Log) int64 {
	if s.codec.Time == nil || entry.Type != raft.LogCommand || string(entry.Data) == checksumEntry {
		return 0
	}
	return s.codec.Time(entry.Data)
}

// startClock chooses the time of the term that this node has won.
func (s *Shard) startClock() {
	term := s.raft.CurrentTerm()
	if s.raft.State() != raft.Leader {
		return // the term may be that of another leader already
	}

	own, known := s.clock.reading()
	readings := append(s.readings.at(term, s.clock.clock.Count()), own)

	voters := 0
	for _, peer := range s.Peers() {
		if peer.Voter {
			voters++
		}
	}

	ms, complete := election.StartTime(readings, voters)
	if known && !complete {
		s.log.Info("no clocks agree on how long the shard was down, so its time resumes where it stopped", "shard", s.id)
	}
	s.clock.lead(term, ms)
}
