package control_test

import (
	"fmt"
	"os"
	"regexp"
	"testing"

	"github.com/barrage-im/barrage/core/machine"
)

// Release 0.4.0 reads control's keys in order. If it meets an unknown one before the level, it
// calls the data corrupt, and advises moving it away. So neither of these may ever change.
const levelKey = "level above 1: start a newer version of barrage"

// keysBeforeLevel has the length of the keys of each kind; 0: it varies.
var keysBeforeLevel = map[byte]int{'D': 9, 'M': 1, 'X': 9, 'a': 9, 'b': 33, 'c': 0, 'd': 1, 'e': 9, 'f': 0, 'h': 9, 'i': 1, 'k': 1}

const newKeyAdvice = "the new key %q sorts before the level, so 0.4.0 would call the data corrupt; begin it with z and a letter"

func TestNewKindsSortAfterLevel(t *testing.T) {
	source, err := os.ReadFile("store.go")
	if err != nil {
		t.Fatal(err)
	}

	kinds := regexp.MustCompile(`\bkey[A-Z]\w* += ['"](.+?)['"]`).FindAllSubmatch(source, -1)
	if len(kinds) < len(keysBeforeLevel) {
		t.Fatalf("store.go declares only %d kinds of keys; have they moved?", len(kinds))
	}
	for _, match := range kinds {
		prefix := string(match[1])
		_, released := keysBeforeLevel[prefix[0]]
		if prefix < levelKey && (!released || len(prefix) > 1) {
			t.Errorf(newKeyAdvice, prefix)
		}
	}
}

// A checkedBatch applies the same rule to every key that a test of this package writes.
type checkedBatch struct{ machine.Batch }

func (b checkedBatch) Set(key, value []byte) {
	length, released := keysBeforeLevel[key[0]]
	if string(key) < levelKey && (!released || length != 0 && length != len(key)) {
		panic(fmt.Sprintf(newKeyAdvice, key))
	}
	b.Batch.Set(key, value)
}
