package ops

import (
	"context"
	"os"
	"os/signal"
	"sync"
	"syscall"
)

type hurryKey struct{}

// Signals returns a context that the first SIGINT or SIGTERM cancels: the process should
// shut down gracefully. The second signal closes the channel of Hurry: the process should
// stop at once. A third one kills the process, which is the system's default. stop
// releases the signals.
func Signals(parent context.Context) (ctx context.Context, stop func()) {
	hurry := make(chan struct{})
	ctx, cancel := context.WithCancel(context.WithValue(parent, hurryKey{}, (<-chan struct{})(hurry)))
	c := make(chan os.Signal, 2)
	signal.Notify(c, syscall.SIGINT, syscall.SIGTERM)

	quit := make(chan struct{})
	done := make(chan struct{})
	go func() {
		defer close(done)
		for _, react := range []func(){cancel, func() { close(hurry) }} {
			select {
			case <-c:
				react()
			case <-quit:
				return
			}
		}
		signal.Stop(c)
	}()

	return ctx, sync.OnceFunc(func() {
		signal.Stop(c)
		close(quit)
		<-done
		cancel()
	})
}

// StayUp is for servers. After it the process survives SIGHUP and a closed standard
// output; log lines that cannot be written are lost. Each SIGHUP is sent to the channel:
// reload the files. Client commands do not call it, because they should end with their
// reader, as in "barrage room list | head".
func StayUp() <-chan os.Signal {
	// While SIGPIPE is notified, a write to a closed standard output returns an error
	// instead of killing the process.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	hangup := make(chan os.Signal, 1)
	signal.Notify(hangup, syscall.SIGHUP)
	return hangup
}

// Hurry returns a channel that the second signal of Signals' context closes. For any
// other context it is nil, which never becomes ready.
func Hurry(ctx context.Context) <-chan struct{} {
	hurry, _ := ctx.Value(hurryKey{}).(<-chan struct{})
	return hurry
}
