package region

import "testing"

func TestShardsAreNamedInRuns(t *testing.T) {
	for want, shards := range map[string][]uint32{
		"control":                  {0},
		"shard 4":                  {4},
		"control and shard 1":      {0, 1},
		"control and shards 1-8":   {0, 1, 2, 3, 4, 5, 6, 7, 8},
		"shards 1-2, 5, 7-9":       {1, 2, 5, 7, 8, 9},
		"control and shards 2, 40": {0, 2, 40},
	} {
		if got := describeShards(shards); got != want {
			t.Errorf("%v: %s, want %s", shards, got, want)
		}
	}
}
