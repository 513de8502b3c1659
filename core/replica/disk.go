package replica

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// diskGuard limits the effects of a full disk. First, proposals are refused. If the disk gets even fuller, this node
// stops voting: a leader that cannot write would otherwise be elected again and again.
type diskGuard struct {
	node        *Node
	opened      os.FileInfo // the data directory; nil if os.Stat failed
	free, total atomic.Uint64
	refuse      atomic.Bool
	stopped     atomic.Bool // this node no longer votes
}

const ballastFile = "BALLAST"

func newDiskGuard(n *Node) *diskGuard {
	d := &diskGuard{node: n}
	d.opened, _ = os.Stat(n.cfg.Dir)
	d.measure()
	if n.cfg.Disk.Ballast > 0 && !d.refuse.Load() {
		if err := d.layBallast(); err != nil {
			n.log.Warn("could not create the ballast file", "error", err)
		}
	}
	return d
}

func (d *diskGuard) refusing() bool { return d.refuse.Load() }

// lacks returns how many bytes must be freed before size bytes can be written without reaching the first limit.
func (d *diskGuard) lacks(size uint64) uint64 {
	l := d.node.cfg.Disk
	need := size + min(uint64(l.RefuseFraction*float64(d.total.Load())), l.RefuseBytes)
	return need - min(need, d.free.Load())
}

func (d *diskGuard) layBallast() error {
	f, err := os.OpenFile(filepath.Join(d.node.cfg.Dir, ballastFile), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(allocate(f, d.node.cfg.Disk.Ballast), f.Close())
}

func (d *diskGuard) statfs() (free, total uint64, err error) {
	if ask := d.node.cfg.hooks.statfs; ask != nil {
		free, total = ask()
		return free, total, nil
	}
	var st unix.Statfs_t
	if err := unix.Statfs(d.node.cfg.Dir, &st); err != nil {
		return 0, 0, err
	}
	return st.Bavail * uint64(st.Bsize), st.Blocks * uint64(st.Bsize), nil
}

// measure reads the free space, and returns whether this node should stop voting.
func (d *diskGuard) measure() (stop bool) {
	free, total, err := d.statfs()
	if err != nil {
		d.node.log.Warn("could not read the free disk space", "error", err)
		return false
	}
	d.free.Store(free)
	d.total.Store(total)
	d.node.metrics.diskFree.Set(float64(free))
	d.node.metrics.diskTotal.Set(float64(total))
	l := d.node.cfg.Disk
	below := func(fraction float64, bytes uint64) bool {
		return float64(free) < fraction*float64(total) && free < bytes
	}
	refuse := below(l.RefuseFraction, l.RefuseBytes)
	if refuse != d.refuse.Load() {
		if refuse {
			// The file may not exist. It is removed before the first proposal is refused.
			_ = os.Remove(filepath.Join(d.node.cfg.Dir, ballastFile))
			d.node.log.Error("disk nearly full: refusing proposals", "free", free, "total", total)
		} else {
			d.node.log.Info("the disk has free space again: accepting proposals", "free", free, "total", total)
		}
		d.refuse.Store(refuse)
	}
	return below(l.StopFraction, l.StopBytes)
}

// check is called by Node.watch.
func (d *diskGuard) check() {
	if why := d.gone(); why != nil {
		d.node.fatal(why)
		return
	}
	if !d.measure() || d.stopped.Swap(true) {
		return
	}
	d.node.log.Error("disk full: this node has stopped voting; free some space, then restart it", "free", d.free.Load())
	for _, s := range d.node.Shards() {
		s.run(func(context.Context) { s.leave(fmt.Errorf("%w: this node has stopped voting", ErrDiskFull)) })
	}
}
