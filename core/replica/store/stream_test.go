package store

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/barrage-im/barrage/core/replica/internal/integrity"
)

// streamOf returns a snapshot stream with random KVs, and the KVs.
func streamOf(t testing.TB, kvs int) ([]byte, map[string]string) {
	db, err := pebble.Open(t.TempDir(), &pebble.Options{Logger: silent{}})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	want := map[string]string{}
	random := rand.New(rand.NewPCG(1, 2))
	p := prefix(7, 3)
	for i := range kvs {
		k, v := fmt.Sprintf("key-%06d", i), make([]byte, random.IntN(300))
		for j := range v {
			v[j] = byte(random.Uint32())
		}
		want[k] = string(v)
		if err := db.Set(append(bytes.Clone(p), k...), v, pebble.NoSync); err != nil {
			t.Fatal(err)
		}
	}
	for _, other := range [][]byte{prefix(7, 2), prefix(7, 4), prefix(6, 3), prefix(8, 0)} {
		if err := db.Set(append(other, "foreign"...), nil, pebble.NoSync); err != nil {
			t.Fatal(err)
		}
	}
	var out bytes.Buffer
	h := StreamHeader{Shard: 7, Marker: 40, Applied: 50, Term: 3}
	n, err := WriteStream(&out, h, reader{db, p})
	if err != nil || n != int64(out.Len()) {
		t.Fatalf("wrote %d bytes, but reported %d: %v", out.Len(), n, err)
	}
	return out.Bytes(), want
}

type silent struct{}

func (silent) Infof(string, ...any) {}

func (silent) Errorf(string, ...any) {}

func (silent) Fatalf(string, ...any) {}

func readAll(b []byte) (map[string]string, error) {
	if _, err := parseStreamHeader(b); err != nil {
		return nil, err
	}
	got := map[string]string{}
	err := ReadStream(bytes.NewReader(b[headerLen:]), func(k, v []byte) error {
		got[string(k)] = string(v)
		return nil
	})
	return got, err
}

func TestSnapshotStreamCarriesExactlyShard(t *testing.T) {
	t.Parallel()
	for _, kvs := range []int{0, 1, 5000} {
		b, want := streamOf(t, kvs)
		got, err := readAll(b)
		if err != nil || len(got) != len(want) {
			t.Fatalf("%d pairs: got %d: %v", kvs, len(got), err)
		}
		for k, v := range want {
			if got[k] != v {
				t.Fatalf("%s differs", k)
			}
		}
	}
}

func TestDamagedSnapshotIsNeverTaken(t *testing.T) {
	t.Parallel()
	b, _ := streamOf(t, 20)
	for i := range b {
		if _, err := readAll(b[:i]); !errors.Is(err, integrity.ErrCorrupt) {
			t.Fatalf("cut at %d: %v", i, err)
		}
		bad := bytes.Clone(b)
		bad[i] ^= 1 << (i % 8)
		if _, err := readAll(bad); !errors.Is(err, integrity.ErrCorrupt) && !errors.Is(err, integrity.ErrNewerSchema) {
			t.Fatalf("flipped at %d: %v", i, err)
		}
	}
	if _, err := readAll(append(bytes.Clone(b), 0)); !errors.Is(err, integrity.ErrCorrupt) {
		t.Fatalf("one byte too many: %v", err)
	}
	newer := bytes.Clone(b)
	newer[len(streamMagic)]++
	if _, err := readAll(newer); !errors.Is(err, integrity.ErrNewerSchema) {
		t.Fatalf("a stream with a newer schema: %v", err)
	}
	// A chunk with too large a size must be refused before it is read.
	if err := ReadStream(bytes.NewReader([]byte{0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0}), nil); !errors.Is(err, integrity.ErrCorrupt) {
		t.Fatalf("4 GiB chunk: %v", err)
	}
}

func FuzzReadStream(f *testing.F) {
	b, _ := streamOf(f, 5)
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		got, err := readAll(b)
		if err == nil && len(got) > len(b) {
			t.Fatalf("%d pairs from only %d bytes", len(got), len(b))
		}
	})
}
