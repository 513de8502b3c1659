package soak

import (
	"context"
	"crypto/tls"
	"io"
	"time"
)

// Config configures clients that check their messages while a caller tests failures of
// the servers.
type Config struct {
	Regions  [][]string // URLs of each region
	Clients  int        // of each region
	Viewers  int        // additional clients of each region that only read
	Rate     float64    // messages per second, of all clients together
	Room     string
	Duration time.Duration
	TLS      *tls.Config
	Tokens   *Issuer
}

// Run sends messages until the time is over or ctx ends. It calls beside when every
// client has joined its room. It returns when both have ended.
func Run(ctx context.Context, cfg Config, beside func()) (*Report, error) {
	opt := options{
		Regions: regions{cfg.Regions}, Clients: cfg.Clients * len(cfg.Regions), Rooms: 1, Rate: cfg.Rate, Prefix: cfg.Room,
		Duration: cfg.Duration, ConnectTimeout: defaultTimeout, tls: cfg.TLS, issuer: cfg.Tokens, beside: beside,
		Viewers: cfg.Viewers * len(cfg.Regions),
	}
	return runAndReport(ctx, opt, io.Discard)
}

// defaultTimeout is how long the first connections may take.
const defaultTimeout = 30 * time.Second
