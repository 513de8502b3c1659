package await

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

// failing records a failure instead of failing the test.
type failing struct {
	testing.TB
	failed bool
}

func (f *failing) Helper() {}

func (f *failing) Fatalf(string, ...any) {
	f.failed = true
	runtime.Goexit()
}

func TestTrue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			after  time.Duration
			failed bool
		}{{0, false}, {waitTimeout / 2, false}, {2 * waitTimeout, true}} {
			f, began, ended := &failing{TB: t}, time.Now(), make(chan struct{})
			go func() {
				defer close(ended)
				True(f, "time passes", func() bool { return time.Since(began) >= c.after })
			}()
			<-ended
			if f.failed != c.failed {
				t.Errorf("it happens after %s: failed is %t", c.after, f.failed)
			}
		}
	})
}
