package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
)

type backupService struct {
	rpc.UnimplementedBackupsServer
	s *Server
}

// Take sends a backup from this node's replicas, once they have everything that their leaders have acknowledged.
func (b backupService) Take(req *rpc.BackupRequest, stream rpc.Backups_TakeServer) error {
	s := b.s
	select {
	case s.backups <- struct{}{}:
		defer s.backups.Release()
	default:
		return status.Errorf(codes.ResourceExhausted, "this node is already sending %d backups: wait, or ask another one", maxBackups)
	}
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	h := backup.Header{
		Version: s.cfg.Self.GetVersion(), Node: s.cfg.Self.GetId(), Cluster: s.cfg.Cluster.ID, RenewedFrom: s.cfg.Cluster.RenewedFrom,
		Content: backup.All, Time: s.cfg.Clock.Day().UTC(),
	}
	if req.GetSettingsOnly() {
		h.Content = backup.Settings
	}
	if err := s.upToDate(ctx); err != nil {
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	s.log.Info("sending a backup", "to", call.Actor(ctx), "content", h.Content)

	// The state is read in another goroutine, which can release it while Send hangs.
	chunks := make(chan []byte)
	var failed error
	go func() {
		defer close(chunks)
		failed = s.writeBackup(ctx, h, &chunkWriter{chunks: chunks, stop: ctx.Done()})
	}()
	err := sendChunks(stream, chunks)
	cancel()
	for range chunks { // waits for the goroutine
	}
	if err = cmp.Or(err, failed); err != nil {
		s.log.Warn("a backup was not completed", "error", err)
	}
	return err
}

// upToDate waits until a backup of this node's replicas would be complete and right.
func (s *Server) upToDate(ctx context.Context) error {
	if s.shards.State().GetCluster() == "" {
		return errors.New("this node is not a member of a cluster yet; ask another one")
	}
	for _, shard := range s.shards.All() {
		if err := shard.Problem(); errors.Is(err, replica.ErrDiffers) {
			return fmt.Errorf("shard %d: %w", shard.ID(), err)
		}
	}
	return s.catchUp(ctx, s.shards.All())
}

func sendChunks(stream rpc.Backups_TakeServer, chunks <-chan []byte) error {
	beat := time.NewTicker(beatEvery)
	defer beat.Stop()
	for {
		chunk, open := &rpc.BackupChunk{}, true
		select {
		case chunk.Data, open = <-chunks:
		case <-beat.C:
		}
		if !open {
			return nil
		}
		if err := stream.Send(chunk); err != nil {
			return err
		}
	}
}

type chunkWriter struct {
	chunks chan<- []byte
	stop   <-chan struct{}
	// When the receiver takes a chunk, it has sent the one before. So two buffers are enough.
	sending, free []byte
}

func (w *chunkWriter) Write(p []byte) (int, error) {
	for chunk := range slices.Chunk(p, call.Window) {
		w.sending, w.free = append(w.free[:0], chunk...), w.sending
		select {
		case w.chunks <- w.sending:
		case <-w.stop:
			return 0, context.Canceled
		case <-time.After(backupStall):
			return 0, fmt.Errorf("the backup's target has accepted nothing for %s", backupStall)
		}
	}
	return len(p), nil
}

func (s *Server) writeBackup(ctx context.Context, h backup.Header, to io.Writer) error {
	all := s.shards.All()
	states := make([]*replica.Frozen, len(all))
	h.Shards = make([]backup.Shard, len(all))
	for i, shard := range slices.Backward(all) { // control last, so that it knows what the others refer to
		states[i] = shard.Freeze(ctx)
		defer func() { _ = states[i].Close() }()
		h.Shards[i], h.Level = backup.Shard{ID: shard.ID(), Index: states[i].Index, Term: states[i].Term}, max(h.Level, shard.Level())
	}
	w, err := backup.NewWriter(to, h)
	if err != nil {
		return err
	}
	for i, state := range states {
		id := all[i].ID()
		add := func(key, value []byte) error { return w.Add(id, key, value) }
		if h.Content == backup.Settings && id != shards.ControlID {
			err = room.EachSetting(state, add)
		} else if err = state.Verify(); err == nil {
			err = machine.All(state, add)
		}
		if err != nil {
			return fmt.Errorf("shard %d: %w", id, err)
		}
	}
	return w.End()
}

// Confirm checks the level first, because older replicas would stop at the command.
func (b backupService) Confirm(ctx context.Context, req *rpc.BackupStored) (*rpc.ControlResult, error) {
	if err := control.BackupRecordsAllowed(b.s.shards.Control().Level()); err != nil {
		return call.Refusal(err.Code, err.Message), nil
	}
	return b.s.change(ctx, &rpc.ControlCommand{Op: &rpc.ControlCommand_BackupStored{BackupStored: req}})
}

// reportBackups sets the metrics of backups.
func (s *Server) reportBackups() {
	var last control.Backups
	s.shards.ViewControl(func(c *control.Control) { last = c.Backups() })
	for content, ms := range map[backup.Content]int64{backup.All: last.All, backup.Settings: last.Settings} {
		s.metrics.lastBackup.WithLabelValues(string(content)).Set(float64(ms) / 1000)
		if age := s.cfg.BackupMaxAge[content]; age > 0 {
			s.metrics.backupMaxAge.WithLabelValues(string(content)).Set(age.Seconds())
		}
	}
}
