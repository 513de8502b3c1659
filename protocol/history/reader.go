package history

func newReader() *reader {
	return &reader{deliveredByID: map[string]*Event{}, pastEpochs: map[string]bool{}}
}

func (r *room) reader(client string) *reader {
	view := r.readers[client]
	if view == nil {
		view = newReader()
		r.readers[client] = view
	}
	return view
}

// deliver checks the delivery of a message to a reader.
func (r *room) deliver(report *Report, e *Event) {
	r.checkAgreement(report, C1b, e)
	if m := r.message(e.ID); m.delivery == nil {
		m.delivery = e
	}

	view := r.reader(e.Client)
	if first := view.deliveredByID[e.ID]; first != nil {
		report.add(C2Twice, r.name, []Event{*first, *e}, "%s got %s twice", e.Client, e.ID)
	} else {
		view.deliveredByID[e.ID] = e
	}

	switch {
	case !view.started: // the first delivery may have any position
	case e.Epoch != view.pos.epoch && view.pastEpochs[e.Epoch]:
		report.add(C2Epoch, r.name, []Event{*view.last, *e}, "%s moved back from epoch %s to %s", e.Client, view.pos.epoch, e.Epoch)
	case view.lost && (e.Epoch != view.pos.epoch || e.Seq > view.pos.seq): // after a reported loss, any step forward is valid
	case e.Epoch != view.pos.epoch:
		report.add(C2Epoch, r.name, []Event{*view.last, *e}, "%s moved from epoch %s to %s without a gap event", e.Client, view.pos.epoch, e.Epoch)
	case e.Seq > view.pos.seq+1:
		report.add(C2Hole, r.name, []Event{*view.last, *e}, "%s got %d after %d without a gap event", e.Client, e.Seq, view.pos.seq)
	case e.Seq <= view.pos.seq:
		report.add(C2Hole, r.name, []Event{*view.last, *e}, "%s got %d after %d", e.Client, e.Seq, view.pos.seq)
	}
	view.move(e, e.Seq)
}

// gap moves a reader's position to the end of a gap that it was notified of. Within an epoch, the gap must cover the
// next seq that the reader expects. Any other gap is ignored, so that it cannot hide missing messages.
func (view *reader) gap(e *Event) {
	switch {
	case !view.started, e.Epoch != view.pos.epoch:
		view.move(e, e.Last)
	case e.First <= view.pos.seq+1 && e.Last > view.pos.seq:
		view.move(e, e.Last)
	}
}

func (view *reader) move(e *Event, seq uint64) {
	if view.started && e.Epoch != view.pos.epoch {
		view.pastEpochs[view.pos.epoch] = true
	}
	view.started = true
	view.lost = false
	view.pos = place{e.Epoch, seq}
	view.last = e
}

// checkTail checks that a reader that had time to catch up has reached the end of the
// log.
func (r *room) checkTail(report *Report, end *Event) {
	if r.log == nil || r.log.Last == 0 {
		return
	}
	view := r.readers[end.Client]
	switch {
	case view == nil || !view.started:
		// It joined at the head, and no message followed.
	case view.lost: // it was told that it has lost messages
	case view.pos.epoch != r.log.Epoch:
		report.add(C2Tail, r.name, []Event{*view.last, *r.log}, "%s ended in epoch %s; the log is at epoch %s", end.Client, view.pos.epoch, r.log.Epoch)
	case view.pos.seq < r.log.Last:
		report.add(C2Tail, r.name, []Event{*view.last, *r.log}, "%s ended at %d; the log ends at %d", end.Client, view.pos.seq, r.log.Last)
	}
}

// final checks one message of the log that was read after the run.
func (r *room) final(report *Report, e *Event) {
	r.checkAgreement(report, C1b, e)
	m := r.message(e.ID)
	if m.logEntry != nil {
		report.add(C2Twice, r.name, []Event{*m.logEntry, *e}, "%s is in the log twice, as %d and %d", e.ID, m.logEntry.Seq, e.Seq)
	} else {
		m.logEntry = e
	}
	r.logged[place{e.Epoch, e.Seq}] = e
}

// checkLog compares the log with the responses that publishers got and with all deliveries.
func (r *room) checkLog(report *Report) {
	for _, m := range r.all {
		if m.refusal == nil {
			continue
		}
		for _, e := range []*Event{m.logEntry, m.ack, m.delivery} {
			if e != nil {
				report.add(C4Refused, r.name, []Event{*m.refusal, *e}, "%s was refused permanently but has seq %d", m.id, e.Seq)
				break
			}
		}
	}

	if r.log == nil {
		if len(r.acked) > 0 {
			report.NoLog = append(report.NoLog, r.name)
		}
		return
	}

	for seq := r.log.First; seq <= r.log.Last && seq > 0; seq++ {
		if r.logged[place{r.log.Epoch, seq}] == nil {
			report.add(C1a, r.name, []Event{*r.log}, "the log has no seq %d", seq)
		}
	}

	for _, m := range r.acked {
		trimmed := m.ack.Epoch == r.log.Epoch && m.ack.Seq < r.log.First
		if m.logEntry == nil && !trimmed {
			report.add(C4Lost, r.name, []Event{*m.ack, *r.log}, "%s was acknowledged with seq %d but is not in the log", m.ack.ID, m.ack.Seq)
		}
	}
}
