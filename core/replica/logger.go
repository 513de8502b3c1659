package replica

import (
	"context"
	"errors"
	"io"
	stdlog "log"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// hcLog writes Raft's log lines to the node's log. Raft's information is logged as debug: the node's own single line
// about an election is more useful than ten lines from Raft.
type hcLog struct {
	log   *slog.Logger
	name  string
	args  []any
	dedup *logDedup // nil: repetitions are not counted
}

// repeatEvery is how often Raft may repeat a message about one shard above the debug level. While a peer is down,
// Raft repeats its message several times per second.
const repeatEvery = 30 * time.Second

// logDedup remembers when each message was last logged.
type logDedup struct {
	mu sync.Mutex // guards the field below
	at map[string]time.Time
}

// isRepeat reports whether msg was logged less than repeatEvery ago. If not, it records that msg is logged now.
func (t *logDedup) isRepeat(msg string) bool {
	if t == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if now.Sub(t.at[msg]) < repeatEvery {
		return true
	}
	t.at[msg] = now
	return false
}

var _ hclog.Logger = hcLog{}

func (l hcLog) Log(level hclog.Level, msg string, args ...any) {
	slogLevel := slog.LevelDebug
	switch level {
	case hclog.Warn:
		slogLevel = slog.LevelInfo
	case hclog.Error:
		slogLevel = slog.LevelWarn
	case hclog.NoLevel, hclog.Trace, hclog.Debug, hclog.Info, hclog.Off:
	}

	harmless := slices.Contains(routine, msg) || slices.ContainsFunc(args, closedOnPurpose)
	if harmless {
		slogLevel = slog.LevelDebug
	}
	if slogLevel > slog.LevelDebug && l.dedup.isRepeat(msg) {
		slogLevel = slog.LevelDebug
	}

	if l.log.Enabled(context.Background(), slogLevel) {
		l.log.Log(context.Background(), slogLevel, msg, append(args, l.args...)...) //nolint:sloglint // the attributes are from Raft
	}
}

// routine lists warnings of Raft that are normal. A new replica begins with an empty log, a starting node first asks
// for a vote, and leadership moves. For an election, the winner's line is enough.
var routine = []string{
	"appendEntries rejected, sending older logs",
	"failed to get previous log",
	"heartbeat timeout reached, starting election",
	"rejecting pre-vote request since we have a leader",
	"peer has newer term, stopping replication",
}

// closedOnPurpose reports whether v is the error of a connection that was closed on purpose, by this node or by a peer
// that stops.
func closedOnPurpose(v any) bool {
	err, ok := v.(error)
	return ok && (errors.Is(err, net.ErrClosed) || errors.Is(err, context.Canceled) || errors.Is(err, io.EOF))
}

func (l hcLog) Trace(msg string, args ...any) {}
func (l hcLog) Debug(msg string, args ...any) { l.Log(hclog.Debug, msg, args...) }
func (l hcLog) Info(msg string, args ...any)  { l.Log(hclog.Info, msg, args...) }
func (l hcLog) Warn(msg string, args ...any)  { l.Log(hclog.Warn, msg, args...) }
func (l hcLog) Error(msg string, args ...any) { l.Log(hclog.Error, msg, args...) }

func (l hcLog) IsTrace() bool { return false }
func (l hcLog) IsDebug() bool { return l.log.Enabled(context.Background(), slog.LevelDebug) }
func (l hcLog) IsInfo() bool  { return l.IsDebug() }
func (l hcLog) IsWarn() bool  { return true }
func (l hcLog) IsError() bool { return true }

func (l hcLog) ImpliedArgs() []any { return l.args }

func (l hcLog) With(args ...any) hclog.Logger {
	l.args = append(l.args[:len(l.args):len(l.args)], args...)
	return l
}

func (l hcLog) Name() string                     { return l.name }
func (l hcLog) Named(name string) hclog.Logger   { l.name = name; return l }
func (l hcLog) ResetNamed(n string) hclog.Logger { return l.Named(n) }
func (l hcLog) SetLevel(hclog.Level)             {}
func (l hcLog) GetLevel() hclog.Level            { return hclog.Debug }
func (l hcLog) StandardLogger(*hclog.StandardLoggerOptions) *stdlog.Logger {
	return stdlog.New(l.StandardWriter(nil), "", 0)
}
func (l hcLog) StandardWriter(*hclog.StandardLoggerOptions) io.Writer { return io.Discard }
