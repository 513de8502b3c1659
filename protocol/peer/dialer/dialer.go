// Package dialer connects to other processes by name. If the name cannot be resolved or
// does not respond, it also tries the last known IP address: an outage can take the name
// servers down together with the machines that are looked for. The process that responds
// at an old address must still prove its identity.
package dialer

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/socket"
)

// AttemptDelay is how long an address is tried alone before the next one is tried in
// parallel: the connection attempt delay of RFC 8305, and about as long as a connection
// across the world takes.
const AttemptDelay = 250 * time.Millisecond

// A Dial opens a connection to an address, host:port.
type Dial = func(ctx context.Context, address string) (net.Conn, error)

// TCP is the default Dial.
func TCP(ctx context.Context, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	return socket.Direct(conn), err
}

// Race returns the connection that is established first. The addresses are tried in
// order: the next one after AttemptDelay, or as soon as an earlier attempt fails.
func Race[Conn io.Closer](ctx context.Context, dial func(ctx context.Context, address string) (Conn, error), addresses ...string) (Conn, error) {
	var none Conn
	if len(addresses) > 0 {
		ctx = WithWanted(ctx, addresses[0])
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the slower attempts

	type outcome struct {
		conn Conn
		err  error
	}
	outcomes := make(chan outcome)
	try := func(address string) {
		conn, err := dial(ctx, address)
		select {
		case outcomes <- outcome{conn, err}:
		case <-ctx.Done():
			if err == nil {
				_ = conn.Close()
			}
		}
	}

	nextAttempt := time.NewTicker(AttemptDelay)
	defer nextAttempt.Stop()
	var errs error
	for trying := 0; trying > 0 || len(addresses) > 0; {
		if len(addresses) > 0 {
			go try(addresses[0])
			addresses = addresses[1:]
			trying++
		}

		select {
		case <-nextAttempt.C:
		case o := <-outcomes:
			if o.err == nil {
				return o.conn, nil
			}
			errs = errors.Join(errs, o.err)
			trying--
		case <-ctx.Done():
			return none, errors.Join(ctx.Err(), errs)
		}
	}
	return none, errs
}

type firstAddress struct{}

// WithWanted returns a context for dialling a substitute of address.
func WithWanted(ctx context.Context, address string) context.Context {
	return context.WithValue(ctx, firstAddress{}, Wanted(ctx, address))
}

// Wanted returns the address for which a Dial is called. Within Race that is the first
// one, of which the others are substitutes.
func Wanted(ctx context.Context, address string) string {
	if first, ok := ctx.Value(firstAddress{}).(string); ok {
		return first
	}
	return address
}
