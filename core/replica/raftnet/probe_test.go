package raftnet

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

// probeTwice sends two probes to serve, and returns the reports and the error that has ended the connection.
func probeTwice(t *testing.T, serve func(net.Conn)) (reports []string, err error) {
	t.Helper()
	network := New(t.Context(), Config{Dial: func(context.Context, string) (net.Conn, error) {
		client, server := net.Pipe()
		go serve(server)
		return client, nil
	}})
	numbers := make(chan int64, 2)
	numbers <- 0
	numbers <- 1

	err = network.Probe(t.Context(), "b", "b:7000", numbers, func(number int64, report []byte) error {
		if want := int64(len(reports)); number != want {
			t.Errorf("got a response to probe %d, want %d", number, want)
		}
		reports = append(reports, string(report))
		return nil
	})
	return reports, err
}

func TestProbesCarryEachReportOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peer := New(t.Context(), Config{Node: "b"})
		peer.SetReport([]byte("well"))

		got, err := probeTwice(t, func(conn net.Conn) { _ = peer.Accept(conn, func(uint32) *Transport { return nil }) })

		if want := []string{"well", ""}; !slices.Equal(got, want) {
			t.Errorf("got %q (%v), want %q", got, err, want)
		}
	})
}

func TestProbeTellsRefusalFromSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, err := probeTwice(t, func(conn net.Conn) { _ = conn.Close() })
		if !errors.Is(err, ErrProbesRefused) {
			t.Errorf("an older release: got %v, want %v", err, ErrProbesRefused)
		}

		_, err = probeTwice(t, func(conn net.Conn) { _, _ = io.Copy(io.Discard, conn) })
		if !os.IsTimeout(err) {
			t.Errorf("a silent peer: got %v, want a timeout", err)
		}
	})
}

func TestReportIsBounded(t *testing.T) {
	_, _, err := readProbeResponse(bytes.NewReader(bytes.Repeat([]byte{1}, 12)))
	if err == nil || !strings.Contains(err.Error(), "above the limit") {
		t.Errorf("got %v, want an error about the limit", err)
	}
}
