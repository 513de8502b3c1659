package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/barrage-im/barrage/protocol/ops/durable"
)

// logFiles are the files of a log, in raft-wal's format, with three changes. A file is sealed when it is old, even if it
// is not full, because only whole files are deleted. A log survives a crash between sealing one file and creating
// the next. And damage is distinguished from an incomplete last write.
type logFiles struct {
	*segment.Filer
	dir     string
	age     time.Duration
	sealing *atomic.Bool
	tail    tailCheck
}

func newLogFiles(dir string, age time.Duration, sealing *atomic.Bool, tail tailCheck) logFiles {
	return logFiles{segment.NewFiler(dir, fs.New()), dir, age, sealing, tail}
}

func (s logFiles) Create(info types.SegmentInfo) (types.SegmentWriter, error) {
	w, err := s.Filer.Create(info)
	if err != nil {
		return nil, err
	}
	return agingSegment{w, time.Now().Add(s.age), s.sealing}, nil
}

// RecoverTail opens the last file. raft-wal seals a file with its last entry, and begins the next one a moment later.
// After a crash in between, it would refuse every entry for ever. So such a file is written again without its seal.
func (s logFiles) RecoverTail(info types.SegmentInfo) (types.SegmentWriter, error) {
	if err := s.tail.run(filepath.Join(s.dir, segment.FileName(info)), info.BaseIndex); err != nil {
		return nil, err
	}

	w, err := s.Filer.RecoverTail(info)
	if err != nil {
		return nil, err
	}
	if sealed, _, _ := w.Sealed(); sealed {
		if err := errors.Join(w.Close(), s.unseal(info)); err != nil {
			return nil, fmt.Errorf("write the last file again: %w", err)
		}
		if w, err = s.Filer.RecoverTail(info); err != nil {
			return nil, err
		}
	}

	fileAge := max(time.Since(info.CreateTime), 0)
	return agingSegment{w, time.Now().Add(s.age - fileAge), s.sealing}, nil
}

// unseal replaces a file by one with the same entries that accepts more.
func (s logFiles) unseal(info types.SegmentInfo) error {
	info.MinIndex = info.BaseIndex // truncated entries keep their places
	entries, err := s.entries(info)
	if err != nil {
		return err
	}

	// Write the new file in another directory and then rename it, so that a crash leaves a complete file.
	tempDir := s.dir + ".new"
	if err := errors.Join(os.RemoveAll(tempDir), os.Mkdir(tempDir, 0o700)); err != nil {
		return err
	}
	info.SizeLimit = math.MaxInt32 // so that Append does not seal the new file
	w, err := segment.NewFiler(tempDir, growingFiles{fs.New()}).Create(info)
	if err != nil {
		return err
	}
	if err := errors.Join(w.Append(entries), w.Close()); err != nil {
		return err
	}

	name := segment.FileName(info)
	if err := os.Rename(filepath.Join(tempDir, name), filepath.Join(s.dir, name)); err != nil {
		return err
	}
	return errors.Join(durable.SyncDir(s.dir), os.Remove(tempDir))
}

// entries reads all of the last file.
func (s logFiles) entries(info types.SegmentInfo) (entries []types.LogEntry, err error) {
	w, err := s.Filer.RecoverTail(info)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, w.Close()) }()

	for i := info.BaseIndex; i <= w.LastIndex(); i++ {
		b, err := w.GetLog(i)
		if err != nil {
			return nil, err
		}
		entries = append(entries, types.LogEntry{Index: i, Data: bytes.Clone(b.Bs)})
		_ = b.Close() // always nil
	}
	return entries, nil
}

// growingFiles creates files without reserving space.
type growingFiles struct{ types.VFS }

func (g growingFiles) Create(dir, name string, _ uint64) (types.WritableFile, error) {
	return g.VFS.Create(dir, name, 0)
}

// An agingSegment is a log file that seals itself after the first write past its deadline, or after Log.Rotate.
type agingSegment struct {
	types.SegmentWriter
	until   time.Time
	sealing *atomic.Bool
}

func (a agingSegment) Append(entries []types.LogEntry) error {
	err := a.SegmentWriter.Append(entries)
	if err == nil && (a.sealing.Swap(false) || time.Now().After(a.until)) {
		_, err = a.ForceSeal()
	}
	return err
}

// Rotate makes the next entry the last one of its file.
func (g *Log) Rotate() { g.sealing.Store(true) }

// A File has the entries from First up to the next file.
type File struct {
	First uint64
	Bytes int64
	Age   time.Duration // of its last entry
}

// Files returns the files of a log, the newest one first. Their names begin with their first index.
func (g *Log) Files(now time.Time) (files []File, err error) {
	entries, err := os.ReadDir(g.opts.Dir)
	for _, e := range slices.Backward(entries) {
		number, _, _ := strings.Cut(e.Name(), "-")
		first, parseErr := strconv.ParseUint(number, 10, 64)
		info, statErr := e.Info()
		if parseErr == nil && statErr == nil {
			// A time in the future counts as old, so that a wrong clock does not keep erased text.
			files = append(files, File{first, info.Size(), now.Sub(info.ModTime()).Abs()})
		}
	}
	return files, err
}
