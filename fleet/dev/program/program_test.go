package program

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/protocol/ops"
)

// trial is a program without the heavy parts.
var trial = New(Heavy{})

func TestExitCodes(t *testing.T) {
	for name, c := range map[string]struct {
		err  error
		want int
	}{
		"done":          {nil, 0},
		"help":          {&ops.HelpRequested{Text: "usage"}, 0},
		"library help":  {fmt.Errorf("bench: %w", flag.ErrHelp), 0},
		"went wrong":    {errors.New("no"), 1},
		"usage":         {ops.Usagef("no"), 2},
		"wrapped usage": {fmt.Errorf("core: %w", ops.Usagef("no")), 2},
		"disk":          {fmt.Errorf("core: %w", &core.Fault{Err: errors.New("torn")}), 3},
	} {
		if got := exitCode("x", c.err, io.Discard, io.Discard); got != c.want {
			t.Errorf("%s: exit code %d, want %d", name, got, c.want)
		}
	}
}

func TestAProcessEndsThoughNobodyReadsWhy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, writer := io.Pipe()
		if got := exitCode("x", errors.New("no"), io.Discard, writer); got != 1 {
			t.Errorf("exit code %d, want 1", got)
		}
		_ = reader.Close()
	})
}

func TestDispatch(t *testing.T) {
	for _, c := range []struct {
		args           []string
		code           int
		stdout, stderr string
	}{
		{nil, 0, "Usage: barrage COMMAND", ""},
		{[]string{"help"}, 0, "edge-node", ""},
		{[]string{"--version"}, 0, "barrage ", ""},
		{[]string{"version", "--output=xml"}, 2, "", "barrage version: "},
		{[]string{"edgenode"}, 2, "", "did you mean edge-node?"},
		{[]string{"frobnicate"}, 2, "", "barrage help"},
		{[]string{"token", "--help"}, 0, "new-key", ""},
		{[]string{"core", "--nonsense"}, 2, "", "unknown flag --nonsense"},
		{[]string{"dev", "--help"}, 0, "--regions", ""},
		{[]string{"fleet", "status"}, 2, "", "make bin/barrage"},
		{[]string{"predictor"}, 2, "", "make bin/barrage"},
	} {
		var out, diagnostics bytes.Buffer
		code := trial.Run(context.Background(), c.args, &out, &diagnostics)
		if code != c.code || !strings.Contains(out.String(), c.stdout) || !strings.Contains(diagnostics.String(), c.stderr) {
			t.Errorf("%q: exit code %d\n%s\n%s", c.args, code, out.String(), diagnostics.String())
		}
	}
}

func TestEveryCommandHasOneLine(t *testing.T) {
	seen := map[string]bool{}
	for _, c := range trial.commands.List {
		if c.Help == "" || len(c.Name)+len(c.Help) > 90 || strings.Contains(c.Help, "\n") || seen[c.Name] {
			t.Errorf("%s: %q", c.Name, c.Help)
		}
		seen[c.Name] = true
	}
}
