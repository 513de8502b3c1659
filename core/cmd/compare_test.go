package cmd

import (
	"fmt"
	"strings"
	"testing"
)

func TestEveryShardThatDiffersIsNamed(t *testing.T) {
	var sums []checksum
	for shard, pair := range [][2]string{{"a", "b"}, {"c", "c"}, {"d", "e"}} {
		sums = append(sums, checksum{Shard: uint32(shard), Checksum: pair[0]}, checksum{Shard: uint32(shard), Checksum: pair[1]})
	}
	if err := outcome(sums); !strings.Contains(fmt.Sprint(err), "shard control and 2 differ") {
		t.Error(err)
	}
}
