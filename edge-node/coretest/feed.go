package coretest

import (
	"context"
	"io"
	"maps"
	"slices"
	"sync"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// blockRecords is the largest number of records in a block. It is small, so that tails
// have several blocks.
const blockRecords = 64

// A subscription is one room's cursor in a feed.
type subscription struct {
	started       bool
	epoch         uint64
	at            uint64
	ask           *rpc.Subscribe
	members       uint64
	policyVersion int
	moderation    *rpc.Moderation
	reactions     []*rpc.ReactionCount
}

// Feed implements rpc.CoreServer.
func (c *Core) Feed(stream grpc.BidiStreamingServer[rpc.FeedRequest, rpc.FeedResponse]) error {
	var mu sync.Mutex // guards subs
	subs := map[string]*subscription{}
	asked := make(chan struct{}, 1)
	broken := make(chan error, 1)
	go func() {
		for {
			m, err := stream.Recv()
			if err != nil {
				broken <- err
				return
			}
			mu.Lock()
			if s := m.GetSubscribe(); s != nil {
				subs[s.GetRoom()] = &subscription{ask: s}
			}
			if u := m.GetUnsubscribe(); u != nil {
				delete(subs, u.GetRoom())
			}
			mu.Unlock()
			select {
			case asked <- struct{}{}:
			default:
			}
		}
	}()
	for {
		c.mu.Lock()
		changed := c.changed
		var out []*rpc.FeedResponse
		mu.Lock()
		for name, s := range subs {
			if r := c.rooms[name]; r != nil && !c.lagging {
				out = append(out, c.feed(name, r, s)...)
			}
		}
		mu.Unlock()
		c.mu.Unlock()
		for _, m := range out {
			if err := stream.Send(m); err != nil {
				return err
			}
		}
		if len(out) > 0 {
			continue
		}
		select {
		case <-changed:
		case <-asked:
		case err := <-broken:
			if err == io.EOF { //nolint:errorlint // Recv returns it bare
				return nil
			}
			return err
		}
	}
}

// feed returns the events that a subscription has not been sent yet. Caller holds mu.
func (c *Core) feed(name string, r *room, s *subscription) (out []*rpc.FeedResponse) {
	if !s.started || s.epoch != r.epoch {
		again := !s.started && s.ask.GetEpoch() == r.epoch
		s.started, s.epoch = true, r.epoch
		s.at = r.head - min(r.head, uint64(s.ask.GetRecent()))
		if again {
			s.at = s.ask.GetAfter()
		}
		s.at = max(s.at, r.first-1)
		s.members, s.policyVersion, s.moderation = uint64(r.sessions), c.policyVersion, c.moderations[name]
		out = append(out, &rpc.FeedResponse{Frame: &rpc.FeedResponse_Subscribed{Subscribed: &rpc.Subscribed{
			Room: name, Epoch: r.epoch, First: r.first, Head: r.head, Members: s.members, Policy: c.policyOf(name), Survive: "zone", Start: s.at,
			Moderation: s.moderation, Reactions: r.reactions,
		}}})
	}
	if s.at+1 < r.first {
		out = append(out, &rpc.FeedResponse{Frame: &rpc.FeedResponse_Gap{Gap: &rpc.FeedGap{
			Room: name, Epoch: r.epoch, First: s.at + 1, Last: r.first - 1, Reason: "trimmed",
		}}})
		s.at = r.first - 1
	}
	if first, count, records := r.after(s.at, blockRecords, 64<<10); count > 0 {
		s.at = first + uint64(count) - 1
		out = append(out, &rpc.FeedResponse{Frame: &rpc.FeedResponse_Block{Block: &rpc.Block{
			Room: name, Epoch: r.epoch, First: first, Count: uint32(count), Records: records, Crc: protocol.CRC(records),
		}}})
	}
	if !slices.Equal(s.reactions, r.reactions) {
		s.reactions = r.reactions
		update := &rpc.RoomUpdate{Room: name, Epoch: r.epoch, Members: s.members, Reactions: r.reactions}
		out = append(out, &rpc.FeedResponse{Frame: &rpc.FeedResponse_Update{Update: update}})
	}
	if s.members != uint64(r.sessions) || s.policyVersion != c.policyVersion || s.moderation != c.moderations[name] {
		update := &rpc.RoomUpdate{Room: name, Epoch: r.epoch, Members: uint64(r.sessions)}
		if s.policyVersion != c.policyVersion {
			update.Policy = c.policyOf(name)
		}
		if s.moderation != c.moderations[name] {
			s.moderation = c.moderations[name]
			update.Moderation = s.moderation
		}
		s.members, s.policyVersion = uint64(r.sessions), c.policyVersion
		out = append(out, &rpc.FeedResponse{Frame: &rpc.FeedResponse_Update{Update: update}})
	}
	return out
}

// ReadHistory implements rpc.CoreServer. It can only read forward.
func (c *Core) ReadHistory(_ context.Context, req *rpc.HistoryRequest) (*rpc.HistoryPage, error) {
	c.mu.Lock()
	meanwhile := c.reading
	c.mu.Unlock()
	if meanwhile != nil {
		meanwhile()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reads++
	r := c.rooms[req.GetRoom()]
	if r == nil {
		return &rpc.HistoryPage{Code: uint32(protocol.NotFound)}, nil
	}
	if code := c.barred(req.GetRoom(), req.GetUser(), req.GetRank(), protocol.Ban); code != protocol.OK {
		return &rpc.HistoryPage{Code: uint32(code)}, nil
	}
	page := &rpc.HistoryPage{Epoch: r.epoch, First: r.first, Head: r.head}
	from := max(req.GetFrom(), 1)
	switch {
	case req.GetEpoch() != 0 && req.GetEpoch() != r.epoch:
		page.Code = uint32(protocol.EpochChanged)
	case from < r.first && req.GetFrom() > 0:
		page.Code = uint32(protocol.Trimmed)
	case from > r.head:
		page.Code = uint32(protocol.Future)
	default:
		first, count, records := r.after(from-1, int(req.GetLimit()), int(req.GetMaxBytes()))
		page.Start, page.Count, page.Records, page.Crc = first, uint32(count), records, protocol.CRC(records)
		page.More = first+uint64(count) <= r.head
	}
	return page, nil
}

// ListMembers implements rpc.CoreServer. All members are on one page.
func (c *Core) ListMembers(_ context.Context, req *rpc.MembersRequest) (*rpc.MembersResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.rooms[req.GetRoom()]
	if r == nil {
		return &rpc.MembersResponse{Code: uint32(protocol.NotFound)}, nil
	}
	if code := c.barred(req.GetRoom(), req.GetUser(), req.GetRank(), protocol.Ban); code != protocol.OK {
		return &rpc.MembersResponse{Code: uint32(code)}, nil
	}
	page := &rpc.MembersResponse{Epoch: r.epoch, Total: uint64(r.sessions)}
	for _, user := range slices.Sorted(maps.Keys(r.users)) {
		page.Users = append(page.Users, r.users[user])
	}
	return page, nil
}

// Head implements rpc.CoreServer.
func (c *Core) Head(_ context.Context, req *rpc.HeadRequest) (*rpc.HeadResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.heads++
	r := c.rooms[req.GetRoom()]
	if r == nil {
		return &rpc.HeadResponse{Code: uint32(protocol.NotFound)}, nil
	}
	return &rpc.HeadResponse{Epoch: r.epoch, Head: r.head, First: r.first}, nil
}
