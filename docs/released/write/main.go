// Command write makes the lists of docs/released anew, when a version is released:
//
//	go run ./docs/released/write [--of DIR] [--program FILE]
//
// DIR is the work tree of the version, this one if it is not given. FILE is its program,
// if that is built already.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/barrage-im/barrage/docs/released"
)

const heading = "# What was changed on purpose since the last release: the reason, then its lines as LIST | LINE.\n"

func main() {
	of := flag.String("of", ".", "work tree of the version that is released")
	program := flag.String("program", "", "its program; empty: it is built")
	flag.Parse()
	if err := write(context.Background(), *of, *program, filepath.Join("docs", "released")); err != nil {
		fmt.Fprintln(os.Stderr, "write:", err)
		os.Exit(1)
	}
}

func write(ctx context.Context, version, program, to string) error {
	if _, err := os.Stat(to); err != nil {
		return fmt.Errorf("%w; run it in the repository's root", err)
	}
	t, err := released.Read(ctx, version)
	if err != nil {
		return err
	}
	lists, err := t.Lists()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "barrage-released-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if program == "" {
		program = filepath.Join(dir, "barrage")
		build := exec.CommandContext(ctx, "go", "build", "-o", program, ".")
		build.Dir, build.Stderr = version, os.Stderr
		if err := build.Run(); err != nil {
			return fmt.Errorf("build the program: %w", err)
		}
	} else if program, err = filepath.Abs(program); err != nil {
		return err
	}
	lists["commands"] = released.Commands(func(environ []string, args ...string) (string, int) {
		cmd := exec.CommandContext(ctx, program, args...)
		cmd.Dir, cmd.Env = dir, environ
		output, _ := cmd.CombinedOutput() // Commands expects some runs to fail, and reads their errors
		return string(output), cmd.ProcessState.ExitCode()
	})
	for name, lines := range lists {
		if len(lines) == 0 {
			return fmt.Errorf("nothing was found for %s.txt; does docs/released still look in the right places?", name)
		}
		if err := os.WriteFile(filepath.Join(to, name+".txt"), []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			return err
		}
		_, _ = fmt.Fprintf(os.Stdout, "%s.txt: %d lines\n", name, len(lines))
	}
	return os.WriteFile(filepath.Join(to, "corrections.txt"), []byte(heading), 0o644)
}
