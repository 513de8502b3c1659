package replica

import (
	"os"
	"strings"
	"testing"
	"time"
)

// moveAway moves the data directory away, and back at the end of the test. While the store cannot write, its goroutines
// retry, so the directory must exist again before they end.
func moveAway(t *testing.T, m *member) {
	t.Helper()
	moved := m.cfg.Dir + ".away"
	if err := os.Rename(m.cfg.Dir, moved); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.Rename(moved, m.cfg.Dir); err != nil {
			t.Error(err)
		}
		m.writing.Wait()
	})
}

func TestNodeWithoutItsDirectoryEnds(t *testing.T) {
	t.Parallel()
	c, m := one(t, nil)
	c.put(1, "something to write out")
	moveAway(t, m)
	select {
	case err := <-m.fatal:
		if !strings.Contains(err.Error(), m.cfg.Dir+" is gone") {
			t.Errorf("the node ends with another error: %v", err)
		}
	case <-time.After(10 * time.Second):
		t.Fatal("the node did not notice that its directory is gone")
	}
}

func TestNodeIsStoppedInTimeWhenItCannotWrite(t *testing.T) {
	t.Parallel()
	c, m := one(t, nil)
	c.put(1, "something to write out")
	moveAway(t, m)
	closed := make(chan error, 1)
	go func() { closed <- m.Close() }()
	select {
	case err := <-closed:
		if err == nil {
			t.Error("Close returned no error, although the state could not be written")
		}
	case <-time.After(outcomeTimeout + 3*closeTimeout):
		t.Fatal("the node does not close")
	}
}
