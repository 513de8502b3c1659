package rooms

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// findCommentsTimeout bounds one search. The caller is told to try again after it.
const findCommentsTimeout = 10 * time.Second

// A CommentKey identifies an imported comment in a track.
type CommentKey struct {
	AtMS     uint32
	User, ID string
}

// commentResults is the upstream.Owner of one call of FindComments. It has space for all results.
type commentResults chan commentResult

type commentResult struct {
	index uint64
	*rpc.Result
}

// OnResult implements upstream.Owner.
func (c commentResults) OnResult(p *upstream.Publish, r *rpc.Result) {
	c <- commentResult{p.ID, proto.CloneOf(r)}
}

// Flush implements upstream.Owner.
func (commentResults) Flush() {}

// FindComments returns the seqs of the comments that a track has, also of retracted ones. The caller checks MayImport.
func (b Backend) FindComments(ctx context.Context, room string, keys []CommentKey) (map[CommentKey]uint64, *protocol.Error) {
	ctx, cancel := context.WithTimeout(ctx, findCommentsTimeout)
	defer cancel()
	deadline, _ := ctx.Deadline()

	// Send one look-up for each distinct key. An invalid key cannot be in the track.
	results := make(commentResults, len(keys))
	asked := map[CommentKey]bool{}
	for i, k := range keys {
		place := &wire.Danmaku{AtMs: k.AtMS, Id: k.ID}
		if asked[k] || protocol.CheckUser(k.User) != nil || protocol.CheckDanmaku(place) != nil {
			continue
		}
		asked[k] = true

		// A publish with VerdictRefused stores nothing. Core only reports whether it has the key.
		m := &upstream.Message{
			User: k.User, Key: importKey(place), Danmaku: protocol.AppendDanmaku(nil, place),
			Verdict: rpc.VerdictRefused, Settings: b.svc.settings.lastKnown(room).Digest(), Service: true,
		}
		if err := b.svc.core.Publish(upstream.Publish{Room: room, Deadline: deadline, Owner: results, ID: uint64(i), Class: overload.Bulk}, m); err != nil {
			return nil, err
		}
	}

	found := map[CommentKey]uint64{}
	for range len(asked) {
		select {
		case <-ctx.Done():
			return nil, cannotLookUp()
		case r := <-results:
			b.svc.settings.learn(room, r.GetSettings())
			switch code := protocol.Code(r.GetCode()); code {
			case protocol.OK:
				found[keys[r.index]] = r.GetSeq()
			case protocol.NotFound, protocol.SettingsChanged: // core searches before it compares settings
			case protocol.KeysFull:
				return nil, publishError(code, r.Result)
			default:
				return nil, cannotLookUp()
			}
		}
	}
	return found, nil
}

// A StoredText is the text of a comment in a track.
type StoredText struct {
	Text string
	// Original is set if it is certainly the text that was imported: it is not removed, and no filter can have changed it.
	Original bool
}

// CommentTexts returns the texts of comments by seq. It checks no rights, so callers may compare the texts but not
// show them.
func (b Backend) CommentTexts(ctx context.Context, room string, seqs []uint64) (map[uint64]StoredText, *protocol.Error) {
	ctx, cancel := context.WithTimeout(ctx, findCommentsTimeout)
	defer cancel()

	hook := hasHook(b.svc.policies.of(room))
	texts := map[uint64]StoredText{}
	seqs = slices.Compact(slices.Sorted(slices.Values(seqs)))
	for len(seqs) > 0 {
		if !b.svc.overload.AdmitRequest(ctx, overload.Bulk, pageCost) {
			return nil, tooManyRequests()
		}

		// One page covers all the wanted seqs that are close to the first one.
		seqsInPage, _ := slices.BinarySearch(seqs, seqs[0]+protocol.MaxHistory)
		limit := uint32(seqs[seqsInPage-1] - seqs[0] + 1)
		page, err := b.svc.core.ReadHistory(ctx, &rpc.HistoryRequest{Room: room, From: seqs[0], Limit: limit, MaxBytes: pageBytes})
		if err != nil || page.GetCount() == 0 || page.GetStart() != seqs[0] {
			return nil, cannotLookUp()
		}

		records := page.GetRecords()
		for seq := page.GetStart(); len(records) > 0 && len(seqs) > 0; seq++ {
			_, body, rest, ok := protocol.NextRecord(records)
			if !ok {
				return nil, DamagedPage()
			}
			records = rest
			if seq != seqs[0] {
				continue
			}

			m := &wire.Message{}
			if proto.Unmarshal(body, m) != nil {
				return nil, DamagedPage()
			}
			text := m.GetText()
			// Word lists mask with asterisks, but a moderation hook may replace the text with anything.
			mayBeMasked := hook || strings.Contains(text, "*")
			texts[seq] = StoredText{Text: text, Original: text != "" && !mayBeMasked}
			seqs = seqs[1:]
		}
	}
	return texts, nil
}

// HasStableCopyIDs reports whether live messages that are copied into a track may get ids without an epoch. Below
// rpc.LevelImports, an older edge could repeat the copy, and would not recognise comments with such ids as duplicates.
func (b Backend) HasStableCopyIDs() bool { return b.svc.reached(rpc.LevelImports) }
