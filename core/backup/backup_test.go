package backup_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func read(file []byte) (kvs []string, _ error) {
	r, err := backup.NewReader(bytes.NewReader(file))
	for i := 0; err == nil && i < len(r.Header.Shards); i++ {
		err = r.Each(r.Header.Shards[i].ID, func(key, value []byte) error {
			kvs = append(kvs, fmt.Sprintf("%d %s %x", i, key, value))
			return nil
		})
	}
	return kvs, err
}

func TestBackupCorruptionIsReportedWithOffset(t *testing.T) {
	whole, err := os.ReadFile("../testdata/backup-level-3/all.backup")
	if kvs, bad := read(whole); err != nil || bad != nil || len(kvs) == 0 {
		t.Fatal(err, bad)
	}
	refused := func(what string, file []byte, at int) {
		_, err := read(file)
		if d, ok := errors.AsType[*backup.Damage](err); !ok || d.From > int64(at) || d.To < int64(at) {
			t.Fatalf("%s at byte %d: %v", what, at, err)
		}
	}
	for at := range whole {
		changed := bytes.Clone(whole)
		changed[at] ^= 1 << (at % 8)
		refused("a changed bit", changed, at)
		refused("the end", whole[:at], at)
	}
	refused("a further byte", append(whole, 0), len(whole))
}

// frames keeps each write.
type frames [][]byte

func (f *frames) Write(p []byte) (int, error) {
	*f = append(*f, bytes.Clone(p))
	return len(p), nil
}

func TestManyFrames(t *testing.T) {
	var file frames
	w, err := backup.NewWriter(&file, backup.Header{Content: backup.All, Shards: []backup.Shard{{ID: 0}, {ID: 1}, {ID: 2}}})
	var want []string
	random := rand.NewChaCha8([32]byte{1})
	for i := 0; i < 40 && err == nil; i++ {
		shard, key, value := uint32(i/20*2), fmt.Sprint("k", i), make([]byte, i*i*30) // shard 1 is empty
		_, _ = random.Read(value)
		want, err = append(want, fmt.Sprintf("%d %s %x", shard, key, value)), w.Add(shard, []byte(key), value)
	}
	if err := errors.Join(err, w.End()); err != nil {
		t.Fatal(err)
	}
	if got, err := read(slices.Concat(file...)); err != nil || !slices.Equal(got, want) {
		t.Errorf("read %d of %d pairs: %v", len(got), len(want), err)
	}
	for i := range file {
		if _, err := read(slices.Concat(slices.Delete(slices.Clone(file), i, i+1)...)); err == nil {
			t.Errorf("the file is accepted without frame %d", i)
		}
	}
}

func TestBackupOfNewerVersionNamesThatVersion(t *testing.T) {
	var file bytes.Buffer
	if _, err := backup.NewWriter(&file, backup.Header{Version: "9.1.0", Level: rpc.Level + 1}); err != nil {
		t.Fatal(err)
	}
	if _, err := read(file.Bytes()); !strings.Contains(fmt.Sprint(err), `use version "9.1.0"`) {
		t.Error(err)
	}
}
