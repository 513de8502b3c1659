package survey

import (
	"fmt"
	"strings"
	"testing"
)

func TestCompareNamesAllDivergedShards(t *testing.T) {
	var sums []Checksum
	for shard, pair := range [][2]string{{"a", "b"}, {"c", "c"}, {"d", "e"}} {
		sums = append(sums, Checksum{Shard: uint32(shard), Checksum: pair[0]}, Checksum{Shard: uint32(shard), Checksum: pair[1]})
	}
	if err := Agreement(sums); !strings.Contains(fmt.Sprint(err), "shard control and 2 differ") {
		t.Error(err)
	}
}
