package ops

import (
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// sinkTimeout is how long a caller waits for a line to be written. After that the
	// reader counts as stalled, and callers do not wait.
	sinkTimeout = time.Second
	// sinkBytes is how much is kept for a stalled reader, in bytes: a few thousand lines.
	sinkBytes = 512 << 10
)

// A sink writes log lines to a file. The file may be a pipe whose reader has stalled.
// Each write would then block its caller, and in the end the whole server. So the caller
// waits for its line for a limited time only. Up to sinkBytes of lines are kept; further
// lines are lost and counted.
type sink struct {
	out  io.Writer
	own  *slog.Logger // writes to out directly
	lost atomic.Uint64

	mu      sync.Mutex    // guards the fields below
	lines   []logLine     // to be written, oldest first
	bytes   int           // in lines and in the lines being written
	missing int           // lines lost since the last one in lines
	done    chan struct{} // closed when the writing goroutine ends; nil if none is running
	stalled bool          // the reader has stalled: callers do not wait for done
}

type logLine struct {
	text    []byte
	missing int // lines lost before it
}

// Write implements io.Writer. It returns no error, because a logger could not report it.
func (s *sink) Write(line []byte) (int, error) {
	s.mu.Lock()
	if s.bytes+len(line) > sinkBytes {
		s.missing++
		s.mu.Unlock()
		s.lost.Add(1)
		return len(line), nil
	}

	s.lines = append(s.lines, logLine{slices.Clone(line), s.missing})
	s.bytes = s.bytes + len(line)
	s.missing = 0
	if s.done == nil {
		s.done = make(chan struct{})
		// This goroutine has no owner, because its write may block for ever. If the
		// reader has not stalled, it ends before Write returns.
		go s.write(s.done)
	}
	done := s.done
	stalled := s.stalled
	s.mu.Unlock()

	if stalled {
		return len(line), nil
	}
	timer := time.NewTimer(sinkTimeout)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
		s.mu.Lock()
		sameWriterStillRuns := s.done == done
		s.stalled = sameWriterStillRuns
		s.mu.Unlock()
	}
	return len(line), nil
}

// write writes the queued lines and returns when there are none left.
func (s *sink) write(done chan struct{}) {
	defer close(done)
	for {
		s.mu.Lock()
		lines := s.lines
		missing := s.missing
		s.lines = nil
		s.missing = 0
		if len(lines) == 0 && missing == 0 {
			s.done = nil
			s.stalled = false
			s.mu.Unlock()
			return
		}
		s.mu.Unlock()

		for _, line := range lines {
			s.logMissing(line.missing)
			if _, err := s.out.Write(line.text); err != nil { // the reader has closed the pipe
				s.lost.Add(1)
			}
			s.mu.Lock()
			s.bytes -= len(line.text)
			s.mu.Unlock()
		}
		s.logMissing(missing)
	}
}

// logMissing logs how many lines are missing at this place.
func (s *sink) logMissing(missing int) {
	if missing > 0 {
		s.own.Error("log lines are missing here: the reader of the log was too slow", "lines", missing)
	}
}

// A sinkHandler is a handler that can report how many of its lines were lost.
type sinkHandler struct {
	slog.Handler
	sink *sink
}

// lostLines returns how many lines a logger from NewLogger has lost.
func lostLines(log *slog.Logger) float64 {
	if h, ok := log.Handler().(sinkHandler); ok {
		return float64(h.sink.lost.Load())
	}
	return 0
}
