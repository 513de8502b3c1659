package rooms

import (
	"cmp"
	"context"

	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A message that the edge would refuse may be the retry of one that was stored under earlier rules. Its sender must then
// get an acknowledgement. So the edge asks core before it refuses: see docs/adr/0045-a-refusal-asks-core-first.md.

// lookUp asks core whether a message that this edge refuses is stored. It sends only the key and a
// hash, on the lane of the room, behind a first copy that may still be there. Core also reports
// whether the settings behind the refusal still apply. Caller holds the sender's mu.
func (j *queuedPublish) lookUp() (waits bool) {
	svc := j.sender.svc
	// The look-up is skipped if it cannot change the refusal: the message is no retry, and no room settings were used
	// (their digest is 0). A held or blocked message is always looked up, because settings or a sanction that this edge
	// lacks may refuse it instead.
	certain := j.final && j.message.Settings == 0 && j.verdict.Action < filter.Hold
	unsupported := svc.core.State() != nil && !svc.reached(rpc.LevelLookUp)
	if certain || unsupported {
		return false
	}

	out := upstream.Publish{Room: j.out.Room, Deadline: j.out.Deadline, ReceivedAt: j.out.ReceivedAt, Owner: keyLookUp{j}, Class: overload.Bulk, Sender: j.out.Sender}
	// Only members are a crowd. Moderators and back ends must not wait behind it, and have limits of their own.
	if !j.backEnd && j.class != overload.Moderation {
		out.RefusalPolicy = j.policy
	}
	if err := svc.core.Publish(out, lookUpOf(&j.message)); err != nil {
		j.err = err
		return false
	}
	return true
}

// lookUpOf returns the publish that asks whether a message is stored. VerdictRefused keeps core from storing it.
func lookUpOf(m *upstream.Message) *upstream.Message {
	return &upstream.Message{
		User: m.User, Key: m.Key, Verdict: rpc.VerdictRefused, Origin: bodyHash(m), Settings: m.Settings, Service: m.Service,
		Rank: m.Rank, UserIsService: m.UserIsService, // these decide which sanctions apply
	}
}

// A keyLookUp is the upstream.Owner of a look-up.
type keyLookUp struct{ *queuedPublish }

// OnResult implements upstream.Owner.
func (j keyLookUp) OnResult(p *upstream.Publish, r *rpc.Result) {
	j.sender.svc.settings.learn(p.Room, r.GetSettings())
	j.resume(func() {
		switch code := protocol.Code(r.GetCode()); code {
		case protocol.NotFound: // the message is no retry, so it stays refused
			j.applySanction(r.GetSanction())
		case protocol.OK:
			j.stored = r
			j.next = stepNone
		case protocol.Held:
			j.stillHeld = j.sender.withItem(publishError(code, r), r.GetItem())

			// A message that is held again goes on to the moderation feed, which its first copy may not have reached.
			if heldAgain := j.err == nil && j.verdict.Action == filter.Hold; !heldAgain {
				j.err = j.stillHeld
			}
		case protocol.Blocked, protocol.KeyConflict, protocol.SettingsChanged:
			j.err = publishError(code, r)
		default:
			j.err = cannotLookUp()
		}
	})
}

// applySanction refuses a blocked message for its sender's mute or ban instead, which keeps it out of the moderation feed. An
// edge without members of the room learns of the sanction only here. sanction may be nil.
func (j keyLookUp) applySanction(sanction *rpc.Sanction) {
	blocked := j.err == nil && j.verdict.Action == filter.Block
	imported := j.class == overload.Bulk // timed mutes spare imports, and core cannot tell those from a look-up
	if sanction != nil && blocked && !imported {
		j.err = j.sender.svc.sanctionRefusal(j.out.Room, sanction)
	}
}

func cannotLookUp() *protocol.Error {
	return &protocol.Error{Code: protocol.Unavailable, Message: "core cannot be asked at the moment whether the message was published before; try again", RetryAfter: 1000}
}

// bodyHash returns what core compares to tell a retry from another message with the same key.
func bodyHash(m *upstream.Message) uint64 {
	return protocol.BodyHash(m.AppendBody(nil))
}

// settleMasked reads the stored text of a masked duplicate, and then reports the outcome. The
// message is stored in any case, so if the text cannot be read, the outcome keeps the one that
// today's rules have made. It returns false if the service is closed.
func (s *Sender) settleMasked(p *upstream.Publish, o Outcome) bool {
	svc := s.svc
	id := p.ID
	room := p.Room
	order := p.Order
	originalText := p.Sent
	req := &rpc.FindKeysRequest{Room: room, Keys: []*rpc.SoughtKey{{Seq: o.Seq}}}

	svc.waitingPublishes.Add(1)
	started := svc.start(func() {
		defer svc.waitingPublishes.Add(-1)
		defer s.recoverPanic()
		o.Masked = cmp.Or(svc.readMasked(svc.ctx, req), o.Masked)
		if o.Masked == originalText { // only the display name was masked
			o.Masked = ""
		}

		s.mu.Lock()
		defer s.mu.Unlock()
		s.publisher.Settled(id, room, order, o)
		s.publisher.Flush()
	})
	if !started {
		svc.waitingPublishes.Add(-1)
	}
	return started
}

// readMasked returns the text of a masked message, or "" if it cannot be read in time.
func (s *Service) readMasked(ctx context.Context, req *rpc.FindKeysRequest) string {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()

	select {
	case s.searching <- struct{}{}:
		defer func() { <-s.searching }()
	case <-ctx.Done():
		return ""
	}

	found, _ := findKeys(ctx, s.core, req) // without a response, it has no keys
	if len(found.GetKeys()) != 1 {
		return ""
	}
	return found.GetKeys()[0].GetMasked()
}
