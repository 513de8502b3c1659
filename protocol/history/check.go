package history

import (
	"cmp"
	"slices"
)

// place is a position in a room.
type place struct {
	epoch string
	seq   uint64
}

// message collects the events of one message.
type message struct {
	id       string
	send     *Event // the first send
	sends    int
	ack      *Event
	refusal  *Event
	logEntry *Event // its first occurrence in the final log
	delivery *Event // the first delivery
}

// where returns the message's place; ok is false if no event names it.
func (m *message) where() (place, bool) {
	for _, e := range []*Event{m.logEntry, m.ack, m.delivery} {
		if e != nil {
			return place{e.Epoch, e.Seq}, true
		}
	}
	return place{}, false
}

// room is the history of one room.
type room struct {
	name         string
	messages     map[string]*message // by ID
	all          []*message          // in the order of their first mention
	firstEventAt map[place]*Event    // the first event that named the message at this place
	acked        []*message
	sent         []*message
	readers      map[string]*reader
	log          *Event // the log as read last
	logged       map[place]*Event
	members      *membership
}

// reader is one client's view of a room.
type reader struct {
	started       bool
	lost          bool // it was notified of a gap whose end is not known
	pos           place
	last          *Event
	deliveredByID map[string]*Event
	pastEpochs    map[string]bool // epochs that the reader has left
}

// Check looks for violations of the promises C1 to C4 (see Promise) in a history. For messages it takes linear time,
// apart from one sort by time.
func Check(events []Event) *Report {
	report := &Report{}
	rooms, names := gather(report, events)
	report.Rooms = len(names)
	for _, name := range names {
		r := rooms[name]
		r.checkSent(report)
		r.checkRealTime(report)
		r.checkPublishers(report)
		r.checkLog(report)
	}
	return report
}

// gather groups the events by room, and checks each as it goes. It returns the names in order of appearance.
func gather(report *Report, events []Event) (map[string]*room, []string) {
	rooms := map[string]*room{}
	var names []string
	var ends []*Event
	for e := range asReceived(report, events) {
		r := rooms[e.Room]
		if r == nil {
			r = &room{
				name:         e.Room,
				messages:     map[string]*message{},
				firstEventAt: map[place]*Event{},
				readers:      map[string]*reader{},
				logged:       map[place]*Event{},
				members:      newMembership(e.Room),
			}
			rooms[e.Room] = r
			names = append(names, e.Room)
		}

		switch e.Kind {
		case Send:
			report.Sends++
			m := r.message(e.ID)
			m.sends++
			if m.send == nil {
				m.send = e
				r.sent = append(r.sent, m)
			}
		case Ack:
			report.Acks++
			r.ack(report, e)
		case Refused:
			report.Refused++
			r.message(e.ID).refusal = e
		case Unknown:
			report.Unknown++
		case Join:
			r.readers[e.Client] = newReader()
		case Deliver:
			report.Deliveries++
			r.deliver(report, e)
		case Gap:
			report.Gaps++
			r.reader(e.Client).gap(e)
		case End:
			ends = append(ends, e)
		case Log:
			r.log = e
		case Final:
			report.Logged++
			r.final(report, e)
		case Lost:
			r.reader(e.Client).lost = true
			r.members.check(report, e)
		case Enter, Exit, Joined, Left, Listed, Roster, Counted, Settled:
			r.members.check(report, e)
		case Reconnect:
		}
	}

	// A reader's end can be checked only when the final log is known.
	for _, e := range ends {
		rooms[e.Room].checkTail(report, e)
	}
	return rooms, names
}

func (r *room) message(id string) *message {
	m := r.messages[id]
	if m == nil {
		m = &message{id: id}
		r.messages[id] = m
		r.all = append(r.all, m)
	}
	return m
}

// checkAgreement records the place of e's message, and reports a violation if earlier events
// contradict it.
func (r *room) checkAgreement(report *Report, promise Promise, e *Event) {
	p := place{e.Epoch, e.Seq}
	first := r.firstEventAt[p]
	if first == nil {
		r.firstEventAt[p] = e
		return
	}
	if first.ID != e.ID {
		// Two acknowledgements with the same seq violate a promise of their own.
		if e.Kind == Ack && first.Kind == Ack {
			promise = C1a
		}
		report.add(promise, r.name, []Event{*first, *e}, "seq %d of epoch %s is %s and %s", e.Seq, e.Epoch, first.ID, e.ID)
	}
}

func (r *room) ack(report *Report, e *Event) {
	m := r.message(e.ID)
	r.checkAgreement(report, C1b, e)
	if m.ack == nil {
		m.ack = e
		r.acked = append(r.acked, m)
		return
	}
	if m.ack.Epoch != e.Epoch || m.ack.Seq != e.Seq {
		report.add(C1a, r.name, []Event{*m.ack, *e}, "%s was acknowledged with seq %d and with %d", e.ID, m.ack.Seq, e.Seq)
	}
}

// checkSent checks that every message that was seen had been sent. It skips a room for which no sends were recorded.
func (r *room) checkSent(report *Report) {
	if len(r.sent) == 0 {
		return
	}
	for _, m := range r.all {
		if m.send != nil {
			continue
		}
		for _, e := range []*Event{m.ack, m.delivery, m.logEntry} {
			if e != nil {
				report.add(C1b, r.name, []Event{*e}, "%s was never sent", m.id)
				break
			}
		}
	}
}

// checkRealTime goes through sends and acknowledgements by time and compares each send
// with the highest seq acknowledged so far.
func (r *room) checkRealTime(report *Report) {
	acked := slices.Clone(r.acked)
	slices.SortStableFunc(acked, func(a, b *message) int { return cmp.Compare(a.ack.At, b.ack.At) })
	sent := slices.Clone(r.sent)
	slices.SortStableFunc(sent, func(a, b *message) int { return cmp.Compare(a.send.At, b.send.At) })

	highest := map[string]*message{} // by epoch
	for _, m := range sent {
		// Take in the acknowledgements that arrived before m was sent.
		for len(acked) > 0 && acked[0].ack.At < m.send.At {
			earlier := acked[0]
			acked = acked[1:]
			if highestAcked := highest[earlier.ack.Epoch]; highestAcked == nil || highestAcked.ack.Seq < earlier.ack.Seq {
				highest[earlier.ack.Epoch] = earlier
			}
		}

		p, known := m.where()
		if highestAcked := highest[p.epoch]; known && highestAcked != nil && highestAcked != m && p.seq < highestAcked.ack.Seq {
			report.add(C1c, r.name, []Event{*highestAcked.ack, *m.send},
				"%s was sent after %s had been acknowledged, and has seq %d before %d", m.send.ID, highestAcked.ack.ID, p.seq, highestAcked.ack.Seq)
		}

		for _, e := range []*Event{m.delivery, m.ack} {
			if e != nil && e.At < m.send.At {
				report.add(C1c, r.name, []Event{*e, *m.send}, "%s was seen before it was sent", e.ID)
			}
		}
	}
}

// checkPublishers checks that each publisher's seqs ascend in the order of its sends. It
// skips messages that the application itself sent again, because these have no single
// place in that order.
func (r *room) checkPublishers(report *Report) {
	type stream struct{ client, epoch string }
	last := map[stream]*message{}
	for _, m := range r.sent {
		p, known := m.where()
		if !known || m.sends > 1 {
			continue
		}
		s := stream{m.send.Client, p.epoch}
		if previous := last[s]; previous != nil {
			if previousPlace, _ := previous.where(); previousPlace.seq > p.seq {
				report.add(C1d, r.name, []Event{*previous.send, *m.send},
					"%s sent %s (seq %d) before %s (seq %d)", s.client, previous.send.ID, previousPlace.seq, m.send.ID, p.seq)
				continue
			}
		}
		last[s] = m
	}
}
