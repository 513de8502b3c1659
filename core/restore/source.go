// Package restore makes a new cluster of one node from backups and from the data directories of stopped nodes. Both are
// sources, which give the stored KVs of each shard. Sources are only read.
package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/datadir"
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/machine/auditlog"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Source is a backup or a data directory that has been read completely.
type Source struct {
	Name        string         `json:"name"`
	Directory   bool           `json:"directory"`
	Content     backup.Content `json:"content"`
	Cluster     string         `json:"cluster"`
	RenewedFrom []string       `json:"renewed_from,omitempty"`
	Node        string         `json:"node"`
	Version     string         `json:"version,omitempty"`
	Level       uint32         `json:"level"`
	Shards      []*Part        `json:"shards"` // control first

	address  string            // of the node, for a directory
	listed   bool              // whether it was found in a folder or an archive, rather than named by the operator
	listing  *location.Listing // of that folder; nil: unknown
	archived bool              // see location.File.Archived
	notices  []string          // the files in that folder that another copy of the cluster has left
}

type visitor = func(key, value []byte) error

// A Part is what a source has of one shard.
type Part struct {
	backup.Shard
	Time      time.Time `json:"time"`               // of the backup, or of a directory's last entry
	Problem   string    `json:"problem,omitempty"`  // why this part of a directory cannot be used
	Stopped   string    `json:"stopped,omitempty"`  // why it lacks the end of its log
	Differs   bool      `json:"differs,omitempty"`  // a majority of the replicas had another state
	LastSplit uint64    `json:"last_cut,omitempty"` // the last split that the shard had carried out
	Counts

	read                    func(visitor) error
	uncounted               bool          // a split was applied to it, so Counts is out of date until recount is called
	decided                 *rpc.CutShard // the shard's newest decision about a split
	source                  *Source
	wallClock               machine.WallClock // converts between the shard's time and wall-clock time
	policies                *rpc.Policies     // a room shard's copy
	state                   *rpc.ControlState // only for the control shard
	erasures                []*rpc.Erasure    // only for the control shard
	deletions               control.Deletions // only for the control shard
	restores                []string          // only for the control shard: see parseOrigin
	recoveries              []string          // only for the control shard: see recoveryPattern
	trail                   auditlog.Trail    // only for the control shard
	historySum, settingsSum uint64            // checksums: see room.Counts
}

// Counts say how much a shard contains.
type Counts struct {
	Rooms     uint64 `json:"rooms"`
	Messages  uint64 `json:"messages"`
	Sanctions uint64 `json:"sanctions"`
	Audit     uint64 `json:"audit_records"`
	Policies  int    `json:"policies,omitempty"`
	WordLists int    `json:"word_lists,omitempty"`
	Webhooks  int    `json:"webhooks,omitempty"`
	Erasures  uint64 `json:"erasures,omitempty"`
	Deletions int    `json:"room_deletions,omitempty"`
}

// Sources reads sources, and keeps them open until Close.
type Sources struct {
	Scratch    string // a folder, which the caller removes after Close
	Stdin      io.Reader
	Identities location.Identities
	Network    *outbound.Network // for buckets and URLs; may be nil
	Log        *slog.Logger

	List []*Source
	open []io.Closer
}

// Add reads and checks the sources at name, which is a data directory or any backup location that location.Find accepts.
func (all *Sources) Add(ctx context.Context, name string) error {
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		if _, err := datadir.ReadMember(name); !errors.Is(err, os.ErrNotExist) {
			return all.addDirectory(ctx, name)
		}
	}

	found, err := location.Find(ctx, name, all.Stdin, all.Scratch, all.Network)
	for _, file := range found.Ignored {
		all.Log.Warn(location.IgnoredWarning, "file", file) //nolint:sloglint // it is a constant, which fleet restore shares
	}
	if err != nil {
		return err
	}

	first := len(all.List)
	for _, file := range found.Files {
		err := all.addBackup(ctx, file)
		switch {
		case err == nil:
		case len(found.Files) == 1:
			return fmt.Errorf("%s: %w", file.Name, err)
		case file.Archived:
			return fmt.Errorf("%s: %w\nTo do without this backup, unpack the archive, and name the files that you want, separated by commas", file.Name, err)
		default: // it may be another cluster's, with another key
			return fmt.Errorf("%s: %w\nTo do without this backup, name the files that you want, separated by commas", file.Name, err)
		}
	}
	return all.addCopies(ctx, all.List[first:])
}

// Erasures returns the erasures that any of the sources has recorded, each once.
func (all *Sources) Erasures() []*rpc.Erasure { return removalsIn(all.List).Erasures }

// Close closes the sources.
func (all *Sources) Close() (err error) {
	for _, c := range all.open {
		err = errors.Join(err, c.Close())
	}
	return err
}

func (all *Sources) addBackup(ctx context.Context, file location.File) error {
	open := func() (*backup.Reader, error) {
		content, closer, err := file.Open(all.Identities)
		if err != nil {
			return nil, err
		}
		all.open = append(all.open, closer)
		return backup.NewReader(content)
	}

	// The file is read three times: to check it, to count what expires, and to restore it. All three readers are opened
	// now, because a scheduled backup may replace the file meanwhile.
	checkReader, err := open()
	if err != nil {
		return err
	}
	reader, err := open()
	if err != nil {
		return err
	}
	spareReader, err := open()
	if err != nil {
		return err
	}

	s, err := Check(ctx, checkReader)
	if err != nil {
		return err
	}

	// A reader only moves forward. Going back to a shard below nextShard needs a new reader.
	nextShard := uint32(0)
	for _, p := range s.Shards {
		id := p.ID
		p.read = func(visit visitor) (err error) {
			if id < nextShard && spareReader != nil {
				reader, spareReader = spareReader, nil
			} else if id < nextShard { // a shard that was split after the backup is read once for each half
				if reader, err = open(); err != nil {
					return err
				}
				if !reader.Header.Time.Equal(checkReader.Header.Time) {
					return errors.New("the backup was replaced while it was read; restore from a copy")
				}
			}
			nextShard = id + 1
			return reader.Each(id, visit)
		}
	}

	s.Name = file.Name
	s.listed = file.Listed
	s.listing = file.Listing
	s.archived = file.Archived
	all.List = append(all.List, s)
	return nil
}

// Check reads a backup to its end, checks every record, and describes it.
func Check(ctx context.Context, r *backup.Reader) (*Source, error) {
	h := r.Header
	s := &Source{Content: h.Content, Cluster: h.Cluster, RenewedFrom: h.RenewedFrom, Node: h.Node, Version: h.Version, Level: h.Level}
	for _, shard := range h.Shards {
		p := &Part{Shard: shard, source: s, read: func(visit visitor) error { return r.Each(shard.ID, visit) }}
		if err := p.count(func(visit visitor) error { return p.each(ctx, visit) }); err != nil {
			return nil, err
		}
		p.Time = h.Time
		s.Shards = append(s.Shards, p)
	}
	return s, nil
}

// addDirectory is Add for a data directory. A shard that is damaged gets a Problem, because another source may have it.
func (all *Sources) addDirectory(ctx context.Context, dir string) error {
	m, err := datadir.ReadMember(dir)
	if err != nil {
		return err
	}

	offline, err := replica.OpenCopy(replicaConfig(m, dir), filepath.Join(all.Scratch, fmt.Sprint("copy-", len(all.open))), all.Log)
	if errors.Is(err, replica.ErrLocked) {
		return fmt.Errorf("%w: stop its node, or take a backup of the running cluster", err)
	} else if err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	all.open = append(all.open, offline)

	s := &Source{Name: dir, Directory: true, Content: backup.All, Cluster: m.Cluster, RenewedFrom: m.RenewedFrom, Node: m.Node}
	for next := uint32(shards.ControlID); ; {
		// List the shards again in each round, because replaying a log may carry out a split, which adds a shard.
		stored, err := offline.Shards()
		if err != nil {
			return fmt.Errorf("%s: %w", dir, err)
		}
		i, _ := slices.BinarySearch(stored, next)
		if i == len(stored) {
			break
		}
		id := stored[i]
		next = id + 1

		p := &Part{Shard: backup.Shard{ID: id}, source: s}
		state, err := offline.Replay(id)
		if err == nil {
			p.read = func(visit visitor) error { return machine.All(state, visit) }
			p.Stopped = state.Stopped
			s.address = cmp.Or(s.address, state.Address)
			p.Index = state.Index
			p.Term = state.Term
			p.Differs = state.Differs
			err = p.count(func(visit visitor) error { return p.each(ctx, visit) })
		}

		switch {
		case errors.Is(err, replica.ErrNotMember) && id != shards.ControlID && s.Shards[0].state.GetLayout() != nil:
			continue // the replica was about to be filled, or deleted
		case errors.Is(err, replica.ErrCorrupt), errors.Is(err, machine.ErrCorrupt), errors.Is(err, replica.ErrNotMember), errors.Is(err, errNoCluster):
			p.Problem = err.Error()
		case err != nil:
			return fmt.Errorf("%s: %w", dir, err)
		}
		s.Shards = append(s.Shards, p)
	}

	s.Level = s.Shards[0].state.GetLevel()
	all.List = append(all.List, s)
	return nil
}

func replicaConfig(m *datadir.Member, dir string) replica.Config {
	return replica.Config{Node: m.Node, Dir: dir, Shards: m.All(), Machine: shards.NewMachine, Codec: shards.NewCodec}
}

func (p *Part) each(ctx context.Context, visit visitor) error {
	return p.read(func(key, value []byte) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		return visit(key, value)
	})
}

var errNoCluster = errors.New("the cluster had not been created yet")

// count reads all of the part's key-value entries, and sets the fields derived from them, such as counts and checksums.
func (p *Part) count(each func(visitor) error) error {
	if p.ID != shards.ControlID {
		var c room.Counts
		err := each(c.Add)
		p.Counts = Counts{Rooms: c.Rooms, Messages: c.Messages, Sanctions: c.Sanctions, Audit: c.Audit}
		p.Time = time.UnixMilli(c.WallMS).UTC()
		p.historySum = c.History
		p.settingsSum = c.Settings
		p.LastSplit = c.LastSplit
		p.decided = c.Decided
		p.wallClock = c.WallClock
		p.policies = c.Policies
		return err
	}

	c := control.NewCounts()
	if err := each(c.Add); err != nil {
		return err
	}
	state, wallMS := c.State()
	if state.GetCluster() == "" {
		return errNoCluster
	}

	p.Time = time.UnixMilli(wallMS).UTC()
	p.state = state
	p.erasures = c.Erasures
	p.settingsSum = c.Sum
	p.deletions = c.Deletions
	p.wallClock = c.WallClock()
	p.restores = c.Restores
	p.recoveries = c.Recoveries
	p.trail = c.Trail
	p.Counts = Counts{
		Sanctions: uint64(len(state.GetSanctions().GetSanctions())), Audit: c.Audit, Erasures: uint64(len(c.Erasures)), Deletions: len(c.Deletions.Records),
		Policies: len(state.GetPolicies().GetPolicies()), WordLists: len(state.GetFilters()), Webhooks: len(state.GetWebhooks().GetWebhooks()),
	}
	return nil
}
