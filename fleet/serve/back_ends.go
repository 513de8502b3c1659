package serve

import (
	"context"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/durable"
)

const (
	// backEndsFile has the addresses from which back ends have called, one in each line. All viewers reconnect after a
	// restart, and with it a back end's first call does not wait behind them.
	backEndsFile      = "back-ends"
	saveBackEndsEvery = 5 * time.Second
)

// backEnds returns what saveBackEnds has stored. The addresses are only a hint, so a missing file counts as empty.
func (m machine) backEnds() []string {
	text, _ := os.ReadFile(m.path(backEndsFile))
	return strings.Fields(string(text))
}

// saveBackEnds stores the result of current whenever it has changed, and a last time when ctx ends.
func (m machine) saveBackEnds(ctx context.Context, current func() []string, log *slog.Logger) {
	tick := time.NewTicker(saveBackEndsEvery)
	defer tick.Stop()

	saved := m.backEnds()
	for stopping := false; !stopping; {
		select {
		case <-ctx.Done():
			stopping = true
		case <-tick.C:
		}

		addresses := current()
		if slices.Equal(addresses, saved) {
			continue
		}

		saved = addresses // also after an error, so that a full disk is logged once
		if err := durable.Write(m.path(backEndsFile), 0o600, []byte(strings.Join(addresses, "\n")+"\n")); err != nil {
			log.Warn("cannot save the addresses of back ends, so their first calls after a restart have no priority", "error", err)
		}
	}
}
