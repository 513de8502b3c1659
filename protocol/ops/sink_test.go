package ops_test

import (
	"bufio"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/testkit/await"
)

// lost reads the counter of lost log lines.
func lost(t *testing.T, o *ops.Ops) int {
	t.Helper()
	families, err := o.Registry().Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == "barrage_log_lost_lines_total" {
			return int(f.GetMetric()[0].GetCounter().GetValue())
		}
	}
	t.Fatal("lost log lines are not counted")
	return 0
}

// A reader that stops reading and keeps the pipe open must not stop the server.
func TestStalledReaderDoesNotStopServer(t *testing.T) {
	for _, format := range []string{"text", "json"} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			reader, writer, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer reader.Close()
			log := ops.NewLogger(writer, ops.LogConfig{Format: format})
			o, err := ops.Start(ops.Config{}, log)
			if err != nil {
				t.Fatal(err)
			}
			const lines = 2000
			text := strings.Repeat("x", 1000)
			for i := range lines { // far more than the pipe and the sink can buffer
				log.Info("n", "line", fmt.Sprint("<", i, ">"), "text", text)
			}
			missing := lost(t, o)
			if missing == 0 || missing == lines {
				t.Errorf("%d of %d lines are lost", missing, lines)
			}

			in := bufio.NewScanner(reader)
			in.Buffer(nil, 1<<20)
			for i := range lines - missing {
				if !in.Scan() || !strings.Contains(in.Text(), fmt.Sprint("<", i, ">")) {
					t.Fatalf("line %d is %.80q", i, in.Text())
				}
			}
			if !in.Scan() || !strings.Contains(in.Text(), "reader of the log was too slow") || !strings.Contains(in.Text(), fmt.Sprint(missing)) {
				t.Errorf("the number of lost lines is logged as %q", in.Text())
			}
			log.Info("the reader is back")
			if !in.Scan() || !strings.Contains(in.Text(), "is back") {
				t.Errorf("the next line is %q", in.Text())
			}
			_ = writer.Close()
		})
	}
}

func TestLinesWithoutAReaderAreCounted(t *testing.T) {
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	_ = reader.Close()
	log := ops.NewLogger(writer, ops.DefaultLog())
	o, err := ops.Start(ops.Config{}, log)
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		log.Info("hello")
	}
	// Callers wait for their lines only for a second.
	await.True(t, "the lines are counted", func() bool { return lost(t, o) >= 3 })
	if got := lost(t, o); got != 3 {
		t.Errorf("%d lines are counted as lost, want 3", got)
	}
	if quiet, err := ops.Start(ops.Config{}, slog.New(slog.DiscardHandler)); err != nil || lost(t, quiet) != 0 {
		t.Errorf("a logger that discards its output has lost lines: %v", err)
	}
}
