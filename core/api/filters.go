package api

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// PushFilter stores a bundle and puts it into force. A refusal is a result, not an error; data stored for a refused
// push expires.
func (o operatorService) PushFilter(stream rpc.Operator_PushFilterServer) error {
	s := o.s
	select {
	case s.pushes <- struct{}{}:
		defer s.pushes.Release()
	default:
		return stream.SendAndClose(call.Refusal(protocol.Overloaded, "this node is handling other pushes: wait until they have finished, or use another node (--server)"))
	}

	ctx, cancel := context.WithTimeout(stream.Context(), pushTimeout)
	defer cancel()
	p := &filterPush{}
	received := make(chan error, 1)
	s.wg.Go(func() { received <- p.receive(stream.Recv) })
	select {
	case err := <-received:
		if refused, ok := errors.AsType[*protocol.Error](err); ok {
			return stream.SendAndClose(call.Refusal(refused.Code, refused.Message))
		}
		if err != nil {
			return err
		}
	case <-ctx.Done():
		return status.FromContextError(ctx.Err()).Err()
	case <-s.ctx.Done():
		return call.ErrClosing
	}

	return stream.SendAndClose(s.push(ctx, p))
}

// filterPush is a filter push as it was received.
type filterPush struct {
	put  *rpc.PutFilter
	data []byte
}

// receive reads the whole push and checks it against its stated digest and size.
func (p *filterPush) receive(recv func() (*rpc.PushFilterRequest, error)) error {
	for {
		m, err := recv()
		if errors.Is(err, io.EOF) {
			return p.check()
		}
		if err != nil {
			return err
		}

		switch f := m.GetFrame().(type) {
		case *rpc.PushFilterRequest_Put:
			if p.put != nil {
				return protocol.Errorf(protocol.BadArgument, "put must be sent only once, as the first frame")
			}
			p.put = proto.CloneOf(f.Put)
		case *rpc.PushFilterRequest_Data:
			if p.put == nil {
				return protocol.Errorf(protocol.BadArgument, "put must come before the data")
			}
			if len(p.data)+len(f.Data) > control.MaxBundle {
				return protocol.Errorf(protocol.TooLarge, "the bundle is larger than the limit of %d bytes", control.MaxBundle)
			}
			p.data = append(p.data, f.Data...)
		default:
			return protocol.Errorf(protocol.BadArgument, "this version does not support the frame: upgrade the core nodes first")
		}
	}
}

func (p *filterPush) check() error {
	if p.put == nil || p.put.Stage == nil || len(p.data) == 0 {
		return protocol.Errorf(protocol.BadArgument, "a push needs a stage and a bundle")
	}

	digest := sha256.Sum256(p.data)
	stage := p.put.Stage
	switch {
	case len(stage.Digest) > 0 && !bytes.Equal(stage.Digest, digest[:]):
		return protocol.Errorf(protocol.Corrupt, "the bundle's SHA-256 is %x, not %x: it was damaged on the way, push it again", digest, stage.Digest)
	case stage.Size > 0 && int(stage.Size) != len(p.data):
		return protocol.Errorf(protocol.Corrupt, "%d bytes of the bundle arrived, not %d: push it again", len(p.data), stage.Size)
	}

	stage.Digest, stage.Size = digest[:], uint32(len(p.data))
	if err := control.CheckFilter(p.put); err != nil {
		return err
	}
	return nil
}

// push proposes the bundle to control, unless a set already uses it, and then the set.
func (s *Server) push(ctx context.Context, p *filterPush) *rpc.ControlResult {
	actor := call.Actor(ctx)
	used := false
	s.shards.ViewControl(func(c *control.Control) { _, _, used = c.Bundle(p.put.Stage.Digest) })

	for offset := 0; offset < len(p.data) && !used; offset += control.MaxChunk {
		res := s.proposeUntilKnown(ctx, &rpc.ControlCommand{Actor: actor, Op: &rpc.ControlCommand_PutChunk{PutChunk: &rpc.PutChunk{
			Digest: p.put.Stage.Digest, Offset: uint32(offset), Size: p.put.Stage.Size, Data: p.data[offset:min(offset+control.MaxChunk, len(p.data))],
		}}})
		if res.GetCode() != 0 {
			return res
		}
	}
	return s.proposeUntilKnown(ctx, &rpc.ControlCommand{Actor: actor, Op: &rpc.ControlCommand_PutFilter{PutFilter: p.put}})
}

// proposeUntilKnown retries a command until its outcome is known. The command must be safe to apply twice.
func (s *Server) proposeUntilKnown(ctx context.Context, cmd *rpc.ControlCommand) *rpc.ControlResult {
	for {
		res, err := s.control.Propose(ctx, cmd)
		if peers.OutcomeKnown(err) {
			return res
		}
		select {
		case <-time.After(call.RetryBackoff):
		case <-ctx.Done():
			return call.Refusal(protocol.Unavailable, fmt.Sprintf("%v; it is safe to push again", err))
		case <-s.ctx.Done():
			return call.Refusal(protocol.Unavailable, "this node is closing; push through another one")
		}
	}
}

// DropFilter removes a set of rules.
func (o operatorService) DropFilter(ctx context.Context, req *rpc.RemoveFilter) (*rpc.ControlResult, error) {
	return o.s.change(ctx, &rpc.ControlCommand{Op: &rpc.ControlCommand_RemoveFilter{RemoveFilter: proto.CloneOf(req)}})
}

// FetchFilter sends a bundle from this node's own replica. It returns NotFound if the replica does not have the
// complete bundle (yet).
func (c coreService) FetchFilter(req *rpc.FetchFilterRequest, stream rpc.Core_FetchFilterServer) error {
	s := c.s
	if err := s.fetches.Acquire(stream.Context()); err != nil {
		return err
	}
	defer s.fetches.Release()

	var size uint32
	complete := false
	s.shards.ViewControl(func(c *control.Control) { size, complete, _ = c.Bundle(req.GetDigest()) })
	if !complete {
		return status.Errorf(codes.NotFound, "bundle %.8x is not on this node, or not complete yet", req.GetDigest())
	}

	for offset := uint32(0); offset < size; {
		data, err := s.readChunk(req.GetDigest(), offset)
		if err != nil {
			return err
		}
		if err := stream.Send(&rpc.FilterChunk{Data: data}); err != nil {
			return err
		}
		offset += uint32(len(data))
	}
	return nil
}

// readChunk opens a snapshot of its own for each chunk, so that a slow edge blocks neither control nor the store.
func (s *Server) readChunk(digest []byte, offset uint32) ([]byte, error) {
	reader, closer := s.shards.Control().Reader()
	data, ok, err := control.ReadChunk(reader, digest, offset)
	err = errors.Join(err, closer.Close())
	switch {
	case err != nil:
		return nil, status.Error(codes.DataLoss, err.Error())
	case !ok || len(data) == 0:
		return nil, status.Errorf(codes.NotFound, "bundle %.8x has been removed meanwhile", digest)
	}
	return data, nil
}
