package replica

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/barrage-im/barrage/protocol/ops/durable"
)

// A flagFile is a condition of a replica that survives a restart. The file has the reason, for operators, who may
// remove it while the node is stopped.
type flagFile struct {
	path string
	mu   sync.Mutex             // held while the file is changed
	why  atomic.Pointer[string] // nil: the condition is false
}

func (f *flagFile) open(path string) error {
	f.path = path
	b, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	f.why.Store(new(strings.ToValidUTF8(strings.TrimSpace(string(b)), "")))
	return err
}

func (f *flagFile) isSet() bool { return f.why.Load() != nil }

func (f *flagFile) set(why string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.why.Store(&why)
	return durable.Write(f.path, 0o600, []byte(why+"\n"))
}

// clear returns whether the flag was set.
func (f *flagFile) clear() (bool, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.why.Swap(nil) == nil {
		return false, nil
	}
	if err := os.Remove(f.path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return true, err
	}
	return true, durable.SyncDir(filepath.Dir(f.path))
}
