package await

import (
	"bytes"
	"context"
	"io"
	"strings"
	"sync"
	"testing"
)

// A Buffer collects text that a test reads while other goroutines write it.
type Buffer struct {
	mu   sync.Mutex // guards text
	text bytes.Buffer
}

// Write implements io.Writer.
func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

// String returns all that was written so far.
func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// Start runs a server in the test's process, and returns when it has printed readyText. The server runs until
// stop is called or the test ends, and must then return no error.
func Start(t testing.TB, readyText string, run func(ctx context.Context, stdout io.Writer) error) (stdout *Buffer, stop func()) {
	t.Helper()
	stdout = &Buffer{}

	// The server must outlive the cleanups that are registered later, and t.Context ends before those.
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	ended := make(chan error, 1)
	go func() { ended <- run(ctx, stdout) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("the server ended with %v", err)
		}
	})
	t.Cleanup(stop)

	True(t, "the server prints "+readyText, func() bool {
		if len(ended) > 0 {
			t.Fatalf("the server ended before it was ready:\n%s", stdout) // stop reports the error
		}
		return strings.Contains(stdout.String(), readyText)
	})
	return stdout, stop
}
