package datadir

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol/ops/durable"
)

// A data directory is often a mount point, which cannot be renamed. So its entries are moved one by one, and a folder
// with one of these names keeps nodes out until all of them have been moved.
const (
	restoring    = "restore" + incomplete
	settingAside = "set-aside" + incomplete

	incomplete  = ".incomplete"
	asidePrefix = "set-aside-"
)

// unfinished returns an error if dir contains one of the marker folders.
func unfinished(dir string, markers ...string) error {
	for _, marker := range markers {
		if exists(filepath.Join(dir, marker)) {
			return fmt.Errorf("\"barrage core %s\" has not finished in %s: wait for it, or run it again", strings.TrimSuffix(marker, incomplete), dir)
		}
	}
	return nil
}

// A Restore fills a directory that has no data.
type Restore struct {
	// Scratch is a folder for temporary files. The new data is built in New.
	Scratch, New string

	dir     string
	lock    io.Closer
	created bool // whether dir has to be removed unless the restore succeeds
	moving  bool // whether dir may have a part of the new data
}

// BeginRestore reserves a directory, and clears away what an interrupted restore has left. Call Close afterwards.
func BeginRestore(dir string) (_ *Restore, err error) {
	r := &Restore{dir: dir, created: !exists(dir), Scratch: filepath.Join(dir, restoring, "scratch"), New: filepath.Join(dir, restoring, "new")}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if r.lock, err = lock(dir); err != nil {
		return nil, err
	}

	// An interrupted restore may have moved only a part of its data into place. Set that part aside.
	if exists(filepath.Join(dir, restoring)) {
		_, err = setAside(dir, "interrupted")
	}
	if err == nil {
		err = checkEmpty(dir)
	}
	if err == nil {
		err = errors.Join(os.RemoveAll(r.Scratch), os.RemoveAll(r.New), os.MkdirAll(r.Scratch, 0o700), durable.SyncDir(dir))
	}
	if err != nil {
		return nil, errors.Join(err, r.lock.Close())
	}
	return r, nil
}

func checkEmpty(dir string) error {
	if names, err := dataIn(dir); err != nil || len(names) == 0 {
		return errors.Join(err, unfinished(dir, settingAside))
	}
	return fmt.Errorf("a node's data already exists in %s, and is never overwritten: choose another directory, or first run: barrage core set-aside --data %[1]s", dir)
}

// Finish moves the new data into place.
func (r *Restore) Finish() error {
	// Check again, because a node may have started meanwhile: it holds no lock while it looks for its cluster.
	if err := checkEmpty(r.dir); err != nil {
		return err
	}

	r.moving = true
	if err := moveData(r.New, r.dir); err != nil {
		return err
	}
	r.moving = false
	r.created = false
	return nil
}

// Close removes the temporary files, and lets nodes use the directory.
func (r *Restore) Close() (err error) {
	if !r.moving {
		err = errors.Join(os.RemoveAll(filepath.Join(r.dir, restoring)), durable.SyncDir(r.dir))
	}
	if r.created && !r.moving {
		_ = os.Remove(filepath.Join(r.dir, replica.LockFile))
		_ = os.Remove(r.dir) // fails harmlessly if somebody has put a file there
	}
	return errors.Join(err, r.lock.Close())
}

// Replaced returns the clusters whose data was set aside in a directory.
func Replaced(dir string) (clusters []string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if m, err := ReadMember(filepath.Join(dir, e.Name())); err == nil && strings.HasPrefix(e.Name(), asidePrefix) {
			clusters = append(clusters, m.Cluster)
		}
	}
	return clusters
}

// SetAside moves the data of a stopped node into a folder within its directory, and returns that folder. It returns ""
// if there was no data.
func SetAside(dir, name string) (to string, err error) {
	if !exists(dir) {
		return "", nil
	}

	dirLock, err := lock(dir)
	if err != nil {
		return "", err
	}
	if to, err = setAside(dir, name); err == nil {
		err = os.RemoveAll(filepath.Join(dir, restoring))
	}
	return to, errors.Join(err, dirLock.Close())
}

func setAside(dir, name string) (string, error) {
	partial := filepath.Join(dir, settingAside)
	if names, err := dataIn(dir); err != nil || len(names) == 0 && !exists(partial) {
		return "", err
	}

	if err := errors.Join(os.MkdirAll(partial, 0o700), durable.SyncDir(dir)); err != nil {
		return "", err
	}
	if err := moveData(dir, partial); err != nil {
		return "", err
	}

	to := filepath.Join(dir, asidePrefix+name)
	for i := 2; exists(to); i++ {
		to = filepath.Join(dir, fmt.Sprint(asidePrefix, name, "-", i))
	}
	return to, errors.Join(os.Rename(partial, to), durable.SyncDir(dir))
}

func lock(dir string) (io.Closer, error) {
	dirLock, err := replica.Lock(dir)
	if errors.Is(err, replica.ErrLocked) {
		err = fmt.Errorf("%w: stop its node first", err)
	}
	return dirLock, err
}

func moveData(from, to string) error {
	names, err := dataIn(from)
	for _, name := range names {
		if err == nil {
			err = os.Rename(filepath.Join(from, name), filepath.Join(to, name))
		}
	}
	return errors.Join(err, durable.SyncDir(to), durable.SyncDir(from))
}

// dataIn returns the entries of a directory that are a node's data.
func dataIn(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if e.Name() == MemberFile || replica.IsData(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names, err
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
