package rules

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/filter/bundle"
	"github.com/barrage-im/barrage/protocol/ops/durable"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A copy is a filter set that is saved on disk, so that an edge can filter messages before it reaches core. The file
// contains, in order: copyMagic, the SHA-256 of all that follows, the length of the rpc.FilterSet as a uvarint, the
// FilterSet with only the stage in force, and the bundle. It is always replaced as a whole, so set and bundle match.
const (
	copyMagic  = "barrage filter copy 1\n"
	copySuffix = ".filter"
	maxCopy    = bundle.MaxBundle + 1<<16
	maxCopies  = 1024 // files that are read; there are far fewer sets
)

var errCopy = errors.New("the copy is damaged")

// copies are the files with the last sets that were in force.
type copies struct{ dir string }

func openCopies(dir string) (*copies, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	return &copies{dir}, nil
}

// path returns the file of a set's copy. The name is escaped, because it may have
// characters that file names cannot have.
func (c *copies) path(name string) string {
	return filepath.Join(c.dir, url.PathEscape(name)+copySuffix)
}

// write replaces a set's copy. If that fails, the old copy stays.
func (c *copies) write(filterSet *rpc.FilterSet, bundleData []byte) error {
	encodedSet, err := proto.Marshal(filterSet)
	if err != nil {
		return err
	}

	rest := binary.AppendUvarint(nil, uint64(len(encodedSet)))
	rest = append(append(rest, encodedSet...), bundleData...)
	sum := sha256.Sum256(rest)
	return durable.Write(c.path(filterSet.GetName()), 0o600, []byte(copyMagic), sum[:], rest)
}

func (c *copies) discard(path string) error {
	err := os.Remove(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(err, durable.SyncDir(c.dir))
}

// files lists the copies. It deletes temporary files that a crash has left.
func (c *copies) files() (list []string, err error) {
	entries, err := os.ReadDir(c.dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		path := filepath.Join(c.dir, e.Name())
		switch {
		case strings.HasSuffix(e.Name(), copySuffix):
			if len(list) < maxCopies {
				list = append(list, path)
			}
		case strings.Contains(e.Name(), copySuffix+durable.Suffix):
			_ = os.Remove(path) // it was never complete
		}
	}
	return list, nil
}

// readCopy reads and checks a file that write has created.
func readCopy(path string) (filterSet *rpc.FilterSet, data []byte, err error) {
	st, err := os.Stat(path)
	if err != nil {
		return nil, nil, err
	}
	if st.Size() > maxCopy {
		return nil, nil, fmt.Errorf("%w: it has %d bytes", errCopy, st.Size())
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, nil, err
	}

	rest, ok := bytes.CutPrefix(b, []byte(copyMagic))
	if !ok || len(rest) < sha256.Size {
		return nil, nil, fmt.Errorf("%w: it is not a copy of filter rules", errCopy)
	}
	sum, rest := rest[:sha256.Size], rest[sha256.Size:]
	if actual := sha256.Sum256(rest); !bytes.Equal(actual[:], sum) {
		return nil, nil, fmt.Errorf("%w: wrong checksum", errCopy)
	}

	size, n := binary.Uvarint(rest)
	if n <= 0 || size > uint64(len(rest)-n) {
		return nil, nil, fmt.Errorf("%w: it is truncated", errCopy)
	}

	filterSet = &rpc.FilterSet{}
	if err := proto.Unmarshal(rest[n:n+int(size)], filterSet); err != nil || len(filterSet.GetStages()) != 1 || filterSet.GetName() == "" {
		return nil, nil, fmt.Errorf("%w: it does not describe a set", errCopy)
	}
	return filterSet, rest[n+int(size):], nil
}
