package raftnet

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// Probes measure the round trip between two nodes, on a connection of their own. A probe is a number of 8 bytes. The
// response repeats it, and adds the length of the node's report in 4 bytes, and the report. Numbers are in big endian.
const (
	// probeShard stands in the header of such a connection. Releases up to 0.4.0 refuse it as an unknown shard.
	probeShard = 1 << 40
	// maxReport bounds a report, in bytes. It has about 150 for each peer.
	maxReport = 256 << 10
)

// ErrProbesRefused means that a peer has closed the connection without any response, as older releases do.
var ErrProbesRefused = errors.New("the node does not accept probes")

type probeResponse struct {
	Number      int64
	ReportBytes uint32 // 0: the report has not changed
}

// probeTimeout bounds the silence on a connection. After an outage, a new one is quicker than TCP's backoff.
func (n *Network) probeTimeout() time.Duration { return 5 * max(n.cfg.Heartbeat, time.Second) }

// Started returns the time to which heartbeats are aligned.
func (n *Network) Started() time.Time { return n.started }

// SetReport sets what the responses to probes say about this node.
func (n *Network) SetReport(report []byte) { n.report.Store(&report) }

// Probe connects to a node, and sends a probe for each number, without waiting for earlier responses. responded gets an
// empty report if there is no new one. Probe returns when the connection or responded fails, or ctx ends.
func (n *Network) Probe(ctx context.Context, id, address string, numbers <-chan int64, responded func(number int64, report []byte) error) error {
	dialCtx, cancelDial := context.WithTimeout(ctx, n.probeTimeout())
	defer cancelDial()
	conn, err := n.cfg.Dial(dialCtx, address)
	if err != nil {
		return err
	}

	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	running.Go(func() {
		<-ctx.Done()
		_ = conn.Close() // interrupts reads and writes
	})
	running.Go(func() { sendProbes(ctx, conn, id, numbers) })

	r := bufio.NewReader(conn)
	for first := true; ; first = false {
		_ = conn.SetReadDeadline(time.Now().Add(n.probeTimeout())) // if the connection is closed, the read fails too
		number, report, err := readProbeResponse(r)
		if err != nil && first && !os.IsTimeout(err) {
			return fmt.Errorf("%w: %w", ErrProbesRefused, err)
		}
		if err != nil {
			return err
		}

		if err := responded(number, report); err != nil {
			return err
		}
	}
}

// sendProbes returns at the first error, which the reader of the connection notices too.
func sendProbes(ctx context.Context, conn net.Conn, id string, numbers <-chan int64) {
	_, err := conn.Write(encodeHeader(probeShard, id))
	for err == nil {
		select {
		case <-ctx.Done():
			return
		case number := <-numbers:
			err = binary.Write(conn, binary.BigEndian, number)
		}
	}
}

func readProbeResponse(r io.Reader) (number int64, report []byte, err error) {
	var response probeResponse
	if err := binary.Read(r, binary.BigEndian, &response); err != nil {
		return 0, nil, err
	}
	if response.ReportBytes > maxReport {
		return 0, nil, fmt.Errorf("a report of %d bytes is above the limit of %d", response.ReportBytes, maxReport)
	}

	report = make([]byte, response.ReportBytes)
	_, err = io.ReadFull(r, report)
	return response.Number, report, err
}

// answerProbes serves a connection until it fails, or the node closes.
func (n *Network) answerProbes(conn net.Conn, r io.Reader) {
	defer conn.Close()
	stopInterrupting := context.AfterFunc(n.ctx, func() { _ = conn.Close() })
	defer stopInterrupting()

	defer n.probeConns.Add(-1)
	if n.probeConns.Add(1) > maxConns {
		n.cfg.Refused("too_many")
		return
	}

	var lastSent *[]byte
	for {
		// The prober gives up first. Otherwise it could mistake this timeout for a refusal.
		_ = conn.SetDeadline(time.Now().Add(2 * n.probeTimeout())) // if the connection is closed, the read fails too
		var response probeResponse
		if binary.Read(r, binary.BigEndian, &response.Number) != nil {
			return
		}

		var report []byte
		if current := n.report.Load(); current != lastSent {
			report = *current
			lastSent = current
		}
		response.ReportBytes = uint32(len(report))

		encoded, _ := binary.Append(nil, binary.BigEndian, response) // it has a fixed size
		if _, err := conn.Write(append(encoded, report...)); err != nil {
			return
		}
	}
}
