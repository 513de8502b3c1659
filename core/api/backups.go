package api

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
)

type backupService struct {
	rpc.UnimplementedBackupsServer
	s   *Server
	run string // see rpc.BackupHistory
}

// Take sends a backup from the nearest replicas, once they have everything that their leaders have acknowledged.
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
		Content: backup.All, Time: s.cfg.Clock.Wall().UTC(),
	}
	if req.GetSettingsOnly() {
		h.Content = backup.Settings
	}

	parts, err := s.freezeAll(ctx, req)
	if err != nil {
		return status.Error(codes.FailedPrecondition, status.Convert(err).Message())
	}
	s.log.Info("sending a backup", "to", call.Actor(ctx), "content", h.Content)
	return s.sendBackup(ctx, cancel, stream, h, parts, backupStall)
}

// CopyShard sends one shard for the backup that another node takes.
func (p peerService) CopyShard(q *rpc.ShardQuery, stream rpc.Peer_CopyShardServer) error {
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	own := backupPart{close: func() {}}
	err := p.s.fenced(q.GetShard(), q.GetCut(), func(shard *replica.Shard) error { return p.s.freeze(ctx, shard, q.GetBackup(), &own) })
	if err != nil {
		own.close()
		return err
	}

	// A backup file must begin with control, so the header names an empty control shard. There is no stall timeout,
	// because the caller may spend any time reading other shards first.
	return p.s.sendBackup(ctx, cancel, stream, backup.Header{Content: backup.All, Shards: []backup.Shard{{ID: shards.ControlID}}}, []backupPart{own}, math.MaxInt64)
}

// sendBackup writes a backup file to a stream, and closes the parts. cancel ends ctx, and the reads of the parts.
func (s *Server) sendBackup(ctx context.Context, cancel context.CancelFunc, stream rpc.Backups_TakeServer, h backup.Header, parts []backupPart, stall time.Duration) error {
	// The state is read in another goroutine, which can release it while Send hangs.
	chunks := make(chan []byte)
	var failed error
	go func() {
		defer close(chunks)
		defer closeParts(parts)
		failed = writeBackup(h, parts, &chunkWriter{chunks: chunks, stop: ctx.Done(), stall: stall})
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

func sendChunks(stream rpc.Backups_TakeServer, chunks <-chan []byte) error {
	beat := time.NewTicker(beatEvery)
	defer beat.Stop()
	for {
		chunk, open := &rpc.BackupChunk{}, true
		select {
		case chunk.Data, open = <-chunks:
		case <-beat.C:
			// While there is no data, an empty chunk tells the caller that this node is alive.
		}
		if !open {
			return nil
		}
		if err := stream.Send(chunk); err != nil {
			return err
		}
	}
}

// A chunkWriter is an io.Writer that splits its input into chunks, and passes copies of them to sendChunks.
type chunkWriter struct {
	chunks chan<- []byte
	stop   <-chan struct{}
	stall  time.Duration // how long the receiver may take nothing
	// The two buffers alternate. When the receiver takes a chunk, it has finished sending the previous one, whose buffer
	// is then free.
	sending, free []byte
}

func (w *chunkWriter) Write(p []byte) (int, error) {
	for chunk := range slices.Chunk(p, call.Window) {
		w.sending, w.free = append(w.free[:0], chunk...), w.sending
		select {
		case w.chunks <- w.sending:
		case <-w.stop:
			return 0, context.Canceled
		case <-time.After(w.stall):
			return 0, fmt.Errorf("the backup's target has accepted nothing for %s", w.stall)
		}
	}
	return len(p), nil
}

func writeBackup(h backup.Header, parts []backupPart, to io.Writer) error {
	for _, part := range parts {
		h.Shards = append(h.Shards, part.Shard)
		h.Level = max(h.Level, part.level)
	}

	w, err := backup.NewWriter(to, h)
	if err != nil {
		return err
	}
	for _, part := range parts {
		if err := part.each(func(key, value []byte) error { return w.Add(part.ID, key, value) }); err != nil {
			return fmt.Errorf("shard %d: %w", part.ID, err)
		}
	}
	return w.End()
}

// Confirm records in control that a backup was stored. It checks the level first, because older replicas would stop at
// the command.
func (b backupService) Confirm(ctx context.Context, req *rpc.BackupStored) (*rpc.ControlResult, error) {
	if err := rpc.FeatureBackupRecords.Require(b.s.shards.Control().Level()); err != nil {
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
