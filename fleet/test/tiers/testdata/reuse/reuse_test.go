package reuse

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"runtime"
	"sync"
	"testing"
)

// pointSize is the size of an encoded P-256 point, which an uninstrumented package allocates.
const pointSize = 65

var garbage []byte

// The two goroutines share nothing. One only gets memory that the other has used and dropped.
func TestReusedMemoryIsNotShared(t *testing.T) {
	var group sync.WaitGroup
	defer group.Wait()

	group.Go(func() {
		for range 100_000 {
			garbage = make([]byte, pointSize)
			garbage[0] = 1
		}
	})

	key := bytes.Repeat([]byte{1}, 32)
	for range 200 {
		runtime.GC()
		if _, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), key); err != nil {
			t.Fatal(err)
		}
	}
}
