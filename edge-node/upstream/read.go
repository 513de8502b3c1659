package upstream

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// readTimeout bounds one read from core.
const readTimeout = 5 * time.Second

// A reader makes the calls to core that wait for one response, and need no lane. Most are reads.
type reader struct {
	core  *coreView // nil in the zero Client
	reads shardReads
}

// acquireLink returns the current link, or nil if there is none. The caller must release the
// link's connection, which stays open until then.
func (r *reader) acquireLink() *link {
	if r.core == nil {
		return nil
	}

	for {
		l := r.core.link.Load()
		if l == nil || l.conn.acquire() {
			return l
		} // otherwise the next link has just replaced it
	}
}

// request calls a method of the current core node, with a timeout. what describes the request
// in errors.
func request[Req, Resp any](ctx context.Context, r *reader, what string, method func(rpc.CoreClient, context.Context, *Req, ...grpc.CallOption) (*Resp, error), req *Req) (*Resp, error) {
	l := r.acquireLink()
	if l == nil {
		return nil, unavailable()
	}
	defer l.conn.release()

	room := ""
	if q, ok := any(req).(interface{ GetRoom() string }); ok {
		room = q.GetRoom()
	}
	_, track := any(req).(*rpc.TrackRequest)
	end, err := r.beginRead(room, track)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	response, err := method(l.core, ctx, req)
	end(err == nil)
	if err != nil {
		return nil, fmt.Errorf("request %s from core node %s: %w", what, l.node, err)
	}
	return response, nil
}

// ReadHistory reads from the region's replica. If the page's checksum is wrong, it
// returns a protocol.Corrupt error. The caller has to check the page's own code.
func (r *reader) ReadHistory(ctx context.Context, req *rpc.HistoryRequest) (*rpc.HistoryPage, error) {
	l := r.acquireLink()
	if l == nil {
		return nil, unavailable()
	}
	defer l.conn.release()

	end, err := r.beginRead(req.GetRoom(), false)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	page, err := l.core.ReadHistory(ctx, req)
	end(err == nil)
	if err != nil {
		return nil, fmt.Errorf("read history from core node %s: %w", l.node, err)
	}

	if protocol.CRC(page.GetRecords()) != page.GetCrc() {
		return nil, protocol.Errorf(protocol.Corrupt, "the history that core node %s sent is damaged; try again", l.node)
	}
	return page, nil
}

// ListMembers reads a page of members from the region's replica.
func (r *reader) ListMembers(ctx context.Context, req *rpc.MembersRequest) (*rpc.MembersResponse, error) {
	return request(ctx, r, "members", rpc.CoreClient.ListMembers, req)
}

// Head returns a room's newest seq from its leader (a linearizable read).
func (r *reader) Head(ctx context.Context, room string) (*rpc.HeadResponse, error) {
	return request(ctx, r, "a room's newest seq", rpc.CoreClient.Head, &rpc.HeadRequest{Room: room})
}

// FindKeys searches a room's history for messages by their keys. The room's leader responds.
func (r *reader) FindKeys(ctx context.Context, req *rpc.FindKeysRequest) (*rpc.FindKeysResponse, error) {
	return request(ctx, r, "the keys of earlier messages", rpc.CoreClient.FindKeys, req)
}

// LookAtRooms reads heads and numbers of members from the region's replica.
func (r *reader) LookAtRooms(ctx context.Context, req *rpc.LookAtRoomsRequest) (*rpc.LookAtRoomsResponse, error) {
	return request(ctx, r, "rooms", rpc.CoreClient.LookAtRooms, req)
}

// ShareHeartbeats sends measurements of clients' networks to core, and returns those that
// core has from other edges.
func (r *reader) ShareHeartbeats(ctx context.Context, report *rpc.HeartbeatShare) (*rpc.HeartbeatShare, error) {
	return request(ctx, r, "heartbeat measurements", rpc.CoreClient.ShareHeartbeats, report)
}

// ModerateRoom has the room's leader carry out an action of rpc.NeedsLeader. After an error the outcome is unknown.
func (r *reader) ModerateRoom(ctx context.Context, m *rpc.Moderate) (*rpc.ModerateResponse, error) {
	return request(ctx, r, m.GetAction(), rpc.CoreClient.ModerateRoom, m)
}

// DeleteRoom deletes a room for a back end. After an error the outcome is unknown.
func (r *reader) DeleteRoom(ctx context.Context, req *rpc.DeleteRoomRequest) (*rpc.DeleteRoomResponse, error) {
	return request(ctx, r, "the deletion of a room", rpc.CoreClient.DeleteRoom, req)
}

// EraseUser erases a user in some rooms for a back end. After an error the outcome is unknown.
func (r *reader) EraseUser(ctx context.Context, req *rpc.EraseUserRequest) (*rpc.EraseUserResponse, error) {
	return request(ctx, r, "an erasure", rpc.CoreClient.EraseUser, req)
}

// ReadSettings reads a room's settings from the region's replica.
func (r *reader) ReadSettings(ctx context.Context, req *rpc.RoomRequest) (*rpc.SettingsResponse, error) {
	return request(ctx, r, "settings", rpc.CoreClient.ReadSettings, req)
}

// ReadReview reads a page of a review queue from the region's replica.
func (r *reader) ReadReview(ctx context.Context, req *rpc.RoomRequest) (*rpc.ReviewResponse, error) {
	return request(ctx, r, "the review queue", rpc.CoreClient.ReadReview, req)
}

// ReadTrack reads comments by their position from the region's replica.
func (r *reader) ReadTrack(ctx context.Context, req *rpc.TrackRequest) (*rpc.TrackPage, error) {
	return request(ctx, r, "comments", rpc.CoreClient.ReadTrack, req)
}

// ReadSanctions reads a page of a room's sanctions from the region's replica.
func (r *reader) ReadSanctions(ctx context.Context, req *rpc.RoomRequest) (*rpc.SanctionsResponse, error) {
	return request(ctx, r, "sanctions", rpc.CoreClient.ReadSanctions, req)
}
