package serve

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestFailedBackupsBackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Minute)
		defer cancel()

		start := time.Now()
		var minutes []int
		repeatBackups(ctx, 0, 10*time.Minute, func() bool {
			minute := int(time.Since(start).Minutes())
			minutes = append(minutes, minute)
			return minute == 35 // the only success
		})

		if want := []int{0, 1, 3, 7, 15, 25, 35, 45, 46, 48}; !slices.Equal(minutes, want) {
			t.Errorf("got attempts at the minutes %v, want %v", minutes, want)
		}
	})
}
