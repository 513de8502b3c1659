package cmd

import (
	"strconv"
	"strings"
	"time"

	"github.com/barrage-im/barrage/predictor/series"
	"github.com/barrage-im/barrage/predictor/study/sim"
	"github.com/barrage-im/barrage/protocol/ops"
)

// madePrefix is the prefix of a generated load: made:KIND, or made:KIND:SEED.
const madePrefix = "made:"

// makeLoad generates a load. name has no prefix.
func makeLoad(name string) (y series.Series, err error) {
	kind, text, given := strings.Cut(name, ":")
	seed := uint64(1)
	if given {
		if seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			return y, ops.Usagef("seed %.40q: use a number, as in %sbursts:7", text, madePrefix)
		}
	}
	values, err := sim.Made(kind, seed)
	if err != nil {
		return y, ops.Usagef("%v", err)
	}
	return series.Series{Start: sim.MadeStart(kind), Step: time.Minute, Values: values}, nil
}
