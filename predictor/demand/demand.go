// Package demand reads the current load from Prometheus or from the edges. If a part
// of the load cannot be read, the result is an error, from which LowerBound gets the rest.
package demand

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/barrage-im/barrage/predictor/series"
)

// A Source provides samples of the demand. It is safe for concurrent use. Its errors
// are an *Error or an error of the context.
type Source interface {
	// History reads one sample for each step, from start to end, including both.
	// Missing samples are left out.
	History(ctx context.Context, start, end time.Time, step time.Duration) ([]series.Point, error)
	// Now reads the sample of a time that is now or a moment ago.
	Now(ctx context.Context, at time.Time) (float64, error)
	// Ahead returns by how much the clocks of the servers that responded since the last
	// call are ahead of the time of package steady (the median). known is false if no
	// server responded.
	Ahead() (ahead time.Duration, known bool)
	// String describes the source for people, and identifies a stored history.
	String() string
	// Close ends idle connections.
	Close()
}

// Kind is a kind of error, as a label of a metric.
type Kind string

// The kinds of errors.
const (
	Unreachable Kind = "unreachable" // no response
	Slow        Kind = "slow"        // no response in time
	Refused     Kind = "refused"     // the response is an error
	Garbage     Kind = "garbage"     // the response cannot be parsed, or is not a valid load
	TooLarge    Kind = "too_large"   // the response is larger than expected
	Several     Kind = "several"     // several series, but one is needed
	Empty       Kind = "empty"       // no series
	Partial     Kind = "partial"     // a part of the response is missing
	Setup       Kind = "setup"       // a file of the configuration cannot be read
)

// Kinds are all kinds.
var Kinds = []Kind{Unreachable, Slow, Refused, Garbage, TooLarge, Several, Empty, Partial, Setup}

// ErrNoHistory is the error of History if the source does not store the past.
var ErrNoHistory = errors.New("edges store no history: it begins now, or with a stored state")

// An Error says why there is no sample.
type Error struct {
	Kind Kind
	Err  error
}

func (e *Error) Error() string { return e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

func errorf(kind Kind, format string, args ...any) error {
	return &Error{kind, fmt.Errorf(format, args...)}
}

// KindOf returns the kind of a Source's error.
func KindOf(err error) Kind {
	var e *Error
	switch {
	case errors.As(err, &e):
		return e.Kind
	case errors.Is(err, context.DeadlineExceeded):
		return Slow
	}
	return Unreachable
}

// An IncompleteError means that only some of the edges were read.
type IncompleteError struct {
	Load float64 // of the edges that were read
	Err  error
}

func (e *IncompleteError) Error() string { return e.Err.Error() }
func (e *IncompleteError) Unwrap() error { return e.Err }

// LowerBound returns the load that was read in spite of an error of Source.Now.
func LowerBound(err error) (load float64, ok bool) {
	var e *IncompleteError
	if !errors.As(err, &e) {
		return 0, false
	}
	return e.Load, true
}

// An EdgeCounter is a Source that knows the individual edges.
type EdgeCounter interface {
	// Serving returns how many of the edges that responded to the last Now are ready for clients.
	Serving(ctx context.Context) int
}

// Open opens the configured source.
func Open(cfg Config) (Source, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.Prometheus != "" {
		p, err := newPrometheus(cfg)
		if err != nil {
			return nil, err // a nil *prometheus would be a non-nil Source
		}
		return p, nil
	}
	e, err := newEdges(cfg)
	if err != nil {
		return nil, err
	}
	return e, nil
}
