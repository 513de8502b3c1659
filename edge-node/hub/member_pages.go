package hub

import (
	"context"
	"maps"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// memberPages has a poll for each page of the member list that is being read. Room.mu guards it.
type memberPages map[memberQuery]*poll[*rpc.MembersResponse]

type memberQuery struct {
	cursor string
	limit  uint32
}

// expire removes the polls that nobody uses.
func (pages memberPages) expire(now time.Time) {
	maps.DeleteFunc(pages, func(_ memberQuery, p *poll[*rpc.MembersResponse]) bool { return p.isIdle(now) })
}

// Members returns core's response to a request, which all who ask for the same page share. The caller must not change it.
// The error may be ErrAskCore.
func (r *Room) Members(ctx context.Context, req *rpc.MembersRequest) (*rpc.MembersResponse, error) {
	query := memberQuery{req.GetCursor(), req.GetLimit()}
	r.mu.Lock()
	if r.memberPages == nil {
		r.memberPages = memberPages{}
	}
	if r.memberPages[query] == nil {
		r.memberPages[query] = &poll[*rpc.MembersResponse]{servesPages: true}
	}
	pagePoll := r.memberPages[query]
	r.mu.Unlock()

	return pollFor(ctx, r, req, pagePoll, func(ctx context.Context) (*rpc.MembersResponse, error) {
		return r.hub.core.ListMembers(ctx, &rpc.MembersRequest{Room: r.name, Cursor: query.cursor, Limit: query.limit})
	})
}
