package job

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"testing"
)

type silentReporter struct{}

func (silentReporter) Warnf(string, ...any)     {}
func (silentReporter) Progressf(string, ...any) {}

// A drill relies on this: its own port is open, but does not respond yet.
func TestRestoreLooksForMembersWithItsDial(t *testing.T) {
	const address = "127.0.0.1:1"
	var dialled []string
	request := Restore{
		From: []string{"../../testdata/backup-level-3/all.backup"}, Data: t.TempDir(), Advertise: address,
		Reporter: silentReporter{}, PlanOutput: io.Discard,
		Dial: func(_ context.Context, address string) (net.Conn, error) {
			dialled = append(dialled, address)
			return nil, errors.ErrUnsupported
		},
	}

	if _, err := request.Run(t.Context()); err != nil {
		t.Fatal(err)
	}

	if want := []string{address}; !slices.Equal(dialled, want) {
		t.Errorf("dialled %q, want %q", dialled, want)
	}
}
