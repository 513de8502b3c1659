package replica

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/barrage-im/barrage/core/diskspace"
)

// diskMonitor limits the effects of a full disk. First, new content is rejected, and other voters lead if they can. If
// the disk gets even fuller, this node stops voting: a leader that cannot write would be elected again and again.
// When there is space again, it asks to be reopened.
type diskMonitor struct {
	node        *Node
	openedDir   os.FileInfo // the data directory; nil if os.Stat failed
	free, total atomic.Uint64
	nearlyFull  atomic.Bool
	stopped     atomic.Bool // this node no longer votes
	reopen      sync.Once
}

// ballastFile only takes up space. It is removed when the disk is nearly full, which gives the node space to work.
const ballastFile = "BALLAST"

// errSpaceFreed ends a node that has stopped voting, because a Raft instance cannot be started twice.
var errSpaceFreed = errors.New("this node stopped on a full disk, which has space again: restart it")

// ShouldReopen reports whether a node has ended only to be opened again, and has released its files. err joins the
// errors of Config.Fatal and Close.
func ShouldReopen(err error) bool {
	return errors.Is(err, errSpaceFreed) && !errors.Is(err, errAbandoned)
}

// RemoveBallast frees the space that a data directory has set aside for a full disk.
func RemoveBallast(dir string) {
	_ = os.Remove(filepath.Join(dir, ballastFile)) // there may be none
}

func newDiskMonitor(n *Node) *diskMonitor {
	d := &diskMonitor{node: n}
	d.openedDir, _ = os.Stat(n.cfg.Dir)
	d.measure()

	// A ballast that does not fit would stop the node, be removed, and be created again at the restart.
	if n.cfg.Disk.Ballast > 0 && d.missingBytes(uint64(n.cfg.Disk.Ballast)) == 0 {
		if err := d.layBallast(); err != nil {
			n.log.Warn("could not create the ballast file", "error", err)
		}
	}
	return d
}

func (d *diskMonitor) refusing() bool { return d.nearlyFull.Load() }

// NearlyFull reports whether this node's disk has no space for new content. Submit accepts everything until the node
// stops voting, because expiry and the remedies need entries too. So its callers must leave new content out.
func (s *Shard) NearlyFull() bool { return s.node.disk.refusing() }

// SpareBytes returns how much can be written before the disk is nearly full.
func (n *Node) SpareBytes() uint64 {
	free, total := n.Disk()
	return free - min(free, n.cfg.Disk.reserve(total))
}

// reserve returns the free bytes below which a disk is nearly full.
func (l DiskLimits) reserve(total uint64) uint64 {
	return min(uint64(l.RefuseFraction*float64(total)), l.RefuseBytes)
}

// floor returns the free bytes below which a node stops voting.
func (l DiskLimits) floor(total uint64) uint64 {
	return min(uint64(l.StopFraction*float64(total)), l.StopBytes)
}

// midpoint returns the free bytes halfway between the floor and the reserve.
func (l DiskLimits) midpoint(total uint64) uint64 {
	return (l.floor(total) + l.reserve(total)) / 2
}

// missingBytes returns how many bytes must be freed so that writing size bytes leaves the reserve untouched.
func (d *diskMonitor) missingBytes(size uint64) uint64 {
	need := size + d.node.cfg.Disk.reserve(d.total.Load())
	return need - min(need, d.free.Load())
}

// admitsCopy reports whether the next part of a shard's copy may be written. It measures again, because a copy can fill
// the disk between two checks. A replica that already has a state may use the space down to the midpoint, because its old
// state is deleted afterwards. s is nil for a new shard.
func (d *diskMonitor) admitsCopy(s *Shard) bool {
	free, total, err := d.statfs()
	limit := d.node.cfg.Disk.reserve(total)
	if s != nil && s.AppliedIndex() > 0 {
		limit = d.node.cfg.Disk.midpoint(total)
	}
	return err != nil || free >= limit // measure reports the error
}

func (d *diskMonitor) layBallast() error {
	f, err := os.OpenFile(filepath.Join(d.node.cfg.Dir, ballastFile), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(allocate(f, d.node.cfg.Disk.Ballast), f.Close())
}

func (d *diskMonitor) statfs() (free, total uint64, err error) {
	if measure := d.node.cfg.Disk.Measure; measure != nil {
		free, total = measure()
		return free, total, nil
	}
	return diskspace.Measure(d.node.cfg.Dir)
}

// measure reads the free space, and returns whether this node should stop voting.
func (d *diskMonitor) measure() (stop bool) {
	free, total, err := d.statfs()
	if err != nil {
		d.node.log.Warn("could not read the free disk space", "error", err)
		return false
	}

	d.free.Store(free)
	d.total.Store(total)
	d.node.metrics.diskFree.Set(float64(free))
	d.node.metrics.diskTotal.Set(float64(total))

	refuse := free < d.node.cfg.Disk.reserve(total)
	if refuse != d.nearlyFull.Load() {
		if refuse {
			RemoveBallast(d.node.cfg.Dir) // before the first message is rejected
			d.node.log.Error("disk nearly full: rejecting new messages", "free", free, "total", total)
		} else {
			d.node.log.Info("the disk has free space again: accepting messages", "free", free, "total", total)
		}
		d.nearlyFull.Store(refuse)
	}

	return free < d.node.cfg.Disk.floor(total)
}

// check stops this node's replicas when the disk is full, and requests a restart when it has space again. Node.watchDisk
// calls it periodically.
func (d *diskMonitor) check() {
	if why := d.checkDir(); why != nil {
		d.node.fatal(why)
		return
	}

	full := d.measure()
	free := d.free.Load()

	// A stopped node restarts at the midpoint. Just above the floor, it would stop again at once. And it should not wait
	// until the whole reserve is free, because only a running node can delete data.
	needed := d.node.cfg.Disk.midpoint(d.total.Load())
	if d.stopped.Load() && !full && free >= needed {
		d.reopen.Do(func() {
			d.node.log.Info("the disk is no longer full: restarting this node", "free", free)
			d.node.cfg.Fatal(errSpaceFreed) // not Node.fatal, after which Close would not wait for the store
		})
	}

	if !full {
		return
	}
	alreadyStopped := d.stopped.Swap(true)
	if alreadyStopped {
		return
	}
	d.node.log.Error("disk full: this node has stopped voting; free some space, and it restarts by itself", "free", free, "needed", needed)
	for _, s := range d.node.Shards() {
		s.run(func(context.Context) { s.leave(fmt.Errorf("%w: this node has stopped voting", ErrDiskFull)) })
	}
}

// checkDir returns an error if the data directory is no longer the one that was opened: it was removed, or its volume was
// unmounted. Open files can still be written then, but the data is lost.
func (d *diskMonitor) checkDir() error {
	dir := d.node.cfg.Dir
	current, err := os.Stat(dir)
	switch {
	case os.IsNotExist(err):
		return fmt.Errorf("the data directory %s is gone: mount its volume again, or remove this node with barrage core remove", dir)
	case err == nil && d.openedDir != nil && !os.SameFile(d.openedDir, current):
		return fmt.Errorf("the data directory %s has been replaced since this node was started: mount its volume again", dir)
	}
	return nil // other errors do not mean that the directory is gone
}
