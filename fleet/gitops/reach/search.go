package reach

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

var errNoPod = errors.New("no core pod answers")

// A link is a connection to a pod that has begun to respond.
type link struct {
	*Port
	pod      string
	response []byte // what has been read already
}

// A finding is the result of listing a cluster's pods, or of trying one pod.
type finding struct {
	source string // what was tried: the name of a cluster, or "pod NAME"
	pods   []pod
	link   *link
	err    error
}

// search sends hello, a client's first TLS record, to one pod after the other, and returns the first that responds.
// If hello is nil, it returns the first pod to which a port may be forwarded. Ready pods come first.
// An attempt that gets no answer keeps running, while the next pod is tried in parallel.
//
// The caller must cancel ctx, which ends the link. Attempts that lost are cancelled at once,
// but not waited for: client-go cannot interrupt all of its steps.
func (c *Core) search(ctx context.Context, hello []byte) (*link, error) {
	findings := make(chan finding)
	running := map[string]context.CancelFunc{} // the unfinished attempts, by source
	defer func() {
		for _, cancel := range running {
			cancel()
		}
	}()

	problems := map[string]string{} // why each source has not succeeded, for the final error

	// start lists a cluster's pods, or tries one pod, in the background.
	start := func(source string, find func(context.Context) finding) {
		ctx, cancel := context.WithCancel(ctx)
		running[source] = cancel
		problems[source] = "no answer"
		go func() {
			f := find(ctx)
			f.source = source
			select {
			case findings <- f:
			case <-ctx.Done():
			}
		}()
	}

	for _, one := range c.clusters {
		start(one.name, func(ctx context.Context) finding {
			pods, err := one.pods(ctx, c.Only)
			return finding{pods: pods, err: err}
		})
	}

	var untriedPods []pod
	seen := map[string]bool{}
	newestAttempt := "" // the source of the newest attempt
	timeout := time.After(searchTimeout)
	tick := time.NewTicker(c.hedgeDelay)
	defer tick.Stop()

	for len(running) > 0 {
		overdue := false // hedgeDelay has passed, so the next pod is tried without waiting for other attempts
		select {
		case f := <-findings:
			delete(running, f.source)
			delete(problems, f.source)
			if f.link != nil {
				return f.link, nil
			}
			if f.err != nil {
				problems[f.source] = f.err.Error()
			}
			for _, p := range f.pods {
				if !seen[p.name] { // two contexts may lead to one cluster
					seen[p.name] = true
					untriedPods = append(untriedPods, p)
				}
			}
		case <-tick.C:
			overdue = true
		case <-timeout:
			return nil, noPod(problems)
		case <-ctx.Done():
			return nil, noPod(problems)
		}

		if len(untriedPods) == 0 {
			continue
		}

		// A ready pod is tried as soon as the previous attempt has ended. Any other pod
		// waits, because a cluster that is still being listed may have a ready one.
		next := max(0, slices.IndexFunc(untriedPods, func(p pod) bool { return p.ready })) // the first ready pod, or else the first pod
		p := untriedPods[next]
		previousEnded := running[newestAttempt] == nil
		if overdue || len(running) == 0 || p.ready && previousEnded {
			untriedPods = slices.Delete(untriedPods, next, next+1)
			newestAttempt = "pod " + p.name
			start(newestAttempt, func(ctx context.Context) finding { return p.greet(ctx, hello) })
			tick.Reset(c.hedgeDelay)
		}
	}
	return nil, noPod(problems)
}

func noPod(problems map[string]string) error {
	var all []string
	for _, source := range slices.Sorted(maps.Keys(problems)) {
		all = append(all, source+": "+problems[source])
	}
	return fmt.Errorf("%w: %s", errNoPod, strings.Join(all, "; "))
}

// greet waits for the first byte of a response, because only that shows that a process listens.
func (p pod) greet(ctx context.Context, hello []byte) finding {
	port, err := OpenPort(ctx, p.cfg, p.namespace, p.name, spec.CorePort)
	if err != nil {
		return finding{err: err}
	}

	l := &link{Port: port, pod: p.name}
	if hello != nil {
		_, _ = port.Write(hello) // if this fails, so does reading, with the better reason
		l.response = make([]byte, 1)
		if _, err := io.ReadFull(port, l.response); err != nil {
			defer port.Close()
			return finding{err: port.Cause(err)}
		}
	}
	return finding{link: l}
}
