package reach

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"golang.org/x/net/netutil"
)

// maxConnections limits what Serve forwards at once; further connections wait. A command needs one.
const maxConnections = 64

// Check returns an error unless the user may forward a port to some core pod.
func (c *Core) Check(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	_, err := c.search(ctx, nil)
	return err
}

// Serve forwards each connection to a core pod until ctx ends, and then closes the listener.
// It reports each connection's pod, or why there is none. Calls of report do not overlap.
func (c *Core) Serve(ctx context.Context, l net.Listener, report func(pod string, err error)) error {
	var group sync.WaitGroup
	defer group.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	l = netutil.LimitListener(l, maxConnections)
	context.AfterFunc(ctx, func() { _ = l.Close() })

	var mu sync.Mutex
	notify := func(pod string, err error) {
		mu.Lock()
		defer mu.Unlock()
		report(pod, err)
	}

	for {
		client, err := l.Accept()
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}

		group.Go(func() {
			err := c.forward(ctx, client, func(pod string) { notify(pod, nil) })
			if err != nil && ctx.Err() == nil && !errors.Is(err, io.EOF) { // EOF: a script has tested the port
				notify("", err)
			}
		})
	}
}

// forward joins a client to a pod until one of them ends, and closes the client.
func (c *Core) forward(ctx context.Context, client net.Conn, found func(pod string)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = client.Close() })

	hello, err := readHello(client)
	if err != nil {
		return err
	}
	podLink, err := c.search(ctx, hello)
	if err != nil {
		return err
	}
	found(podLink.pod)

	// Copy in both directions until one ends. We do not wait for the goroutines, because a write to a
	// silent API server blocks until TCP gives up.
	carry := func(to io.Writer, from io.Reader) {
		defer cancel()
		_, _ = io.Copy(to, from) // the client reports a broken connection
	}
	go carry(podLink, client)
	// The search has already read the beginning of the pod's response, so the client gets that first.
	go carry(client, io.MultiReader(bytes.NewReader(podLink.response), podLink))
	<-ctx.Done()
	return nil
}

// readHello reads the client's first TLS record, the ClientHello (RFC 8446, section 5.1). Any core node can
// answer it, so the search can send it to several pods and keep the first that responds.
func readHello(client net.Conn) ([]byte, error) {
	const headerSize, handshake = 5, 22
	defer time.AfterFunc(searchTimeout, func() { _ = client.Close() }).Stop()

	hello := make([]byte, headerSize)
	if _, err := io.ReadFull(client, hello); err != nil {
		return nil, err
	}
	if hello[0] != handshake {
		return nil, errors.New("a client does not use TLS; this port is for commands such as barrage core status")
	}

	// The header ends with the length of the record.
	hello = append(hello, make([]byte, binary.BigEndian.Uint16(hello[3:]))...)
	_, err := io.ReadFull(client, hello[headerSize:])
	return hello, err
}
