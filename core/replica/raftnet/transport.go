package raftnet

import (
	"errors"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Transport is Raft's transport with these changes:
//
//   - A follower's response waits until the leader has written the same entries (see package raftlog).
//   - A leadership transfer does not wait for a voter that does not respond.
//   - The requests of an election are not lost on old connections (election.go).
//   - Connections are pooled by member, not by address (conn.go).
//   - A pipeline ends when a follower refuses a request.
//
// At the first refusal, which happens at every change of leaders, Raft stops reading the responses of a pipeline but
// may still send requests. Its pipeline then waits for ever for a reader. That follower would get heartbeats but no
// entries, and the shard could not be closed.
//
// Requests on the embedded NetworkTransport bypass these changes.
type Transport struct {
	*raft.NetworkTransport
	network *Network
	layer   *streamLayer
	opts    Options
	beats   *beats
}

// Options configure the Transport of one shard. All fields are required.
type Options struct {
	Shard     uint32
	Logger    hclog.Logger
	Followers *Followers      // receives the outcome of each request
	Halted    <-chan struct{} // closed when Raft stops

	// Far reports whether commits take as long as between regions.
	Far func() bool
	// AwaitLog waits until this node has the entries up to index on disk.
	AwaitLog func(index uint64) error
}

// NewTransport starts the transport of a shard. It cannot dial before SetMembers.
func (n *Network) NewTransport(opts Options) *Transport {
	layer := newStreamLayer(n, opts.Shard)
	inner := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:                  layer,
		ServerAddressProvider:   layer,
		MaxPool:                 idleConns,
		MaxRPCsInFlight:         n.cfg.MaxInFlight,
		Timeout:                 RPCTimeout,
		Logger:                  opts.Logger,
		MsgpackUseNewTimeFormat: true,
	})
	return &Transport{
		NetworkTransport: inner,
		network:          n,
		layer:            layer,
		opts:             opts,
		beats:            newBeats(n.started, n.cfg.Heartbeat, opts.Halted),
	}
}

// SetMembers sets the source of the shard's current members. It must not block.
func (t *Transport) SetMembers(members func() []raft.Server) { t.layer.members.Store(&members) }

// EncodePeer returns the plain address. The embedded transport would return the key of its pool.
func (t *Transport) EncodePeer(_ raft.ServerID, address raft.ServerAddress) []byte {
	return []byte(address)
}

// Responds reports whether a member is connected, and has responded within Config.Heartbeat.
func (t *Transport) Responds(id string) bool { return t.layer.responds(id) }

// AwaitHeartbeat returns when the next heartbeat to a follower is due.
func (t *Transport) AwaitHeartbeat(id raft.ServerID) { t.beats.wait(id) }

// HurryHeartbeats makes AwaitHeartbeat return at once, until done is called.
func (t *Transport) HurryHeartbeats() (done func()) { return t.beats.hurry() }

func (t *Transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	sent := time.Now()
	err := t.NetworkTransport.AppendEntries(id, target, args, resp)
	t.opts.Followers.record(id, args, resp, sent, err)
	if err != nil || !resp.Success {
		return err
	}
	return t.awaitLocalWrite(id, target, args)
}

// errSuperseded: a follower has accepted entries, but has gone on to a newer term since.
var errSuperseded = errors.New("the follower has a newer term")

// awaitLocalWrite delays a follower's response to a request until this leader has the same entries on disk. After an error, Raft
// must not see the response.
func (t *Transport) awaitLocalWrite(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest) error {
	if len(req.Entries) == 0 {
		return nil
	}

	began := time.Now()
	lastIndex := req.Entries[len(req.Entries)-1].Index
	if err := t.opts.AwaitLog(lastIndex); err != nil {
		return err
	}
	if time.Since(began) < t.beats.interval {
		return nil
	}

	// Raft takes every response as proof that this node still leads. After a long wait, the follower must confirm that.
	var response raft.AppendEntriesResponse
	err := t.NetworkTransport.AppendEntries(id, target, &raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term}, &response)
	if err == nil && !response.Success {
		return errSuperseded
	}
	return err
}
