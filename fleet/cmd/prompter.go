package cmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/barrage-im/barrage/protocol/ops/cli"
)

// A prompter asks for credentials on the terminal.
type prompter struct {
	call      *cli.Call
	interrupt func()         // ends the command; a raw terminal sends no signal for Ctrl-C
	terminal  *term.Terminal // the same for all questions, because it may have read ahead
}

// ask reads a line. It returns "" if there is no terminal, or if the user interrupts it.
func (p *prompter) ask(ctx context.Context, prompt string, hidden bool) string {
	in, ok := p.call.In.(*os.File)
	if !ok || ctx.Err() != nil {
		return ""
	}
	state, err := term.MakeRaw(int(in.Fd()))
	if err != nil {
		return ""
	}
	defer func() { _ = term.Restore(int(in.Fd()), state) }() // nothing more can be done

	if p.terminal == nil {
		p.terminal = term.NewTerminal(struct {
			io.Reader
			io.Writer
		}{in, p.call.Err}, "")
	}
	p.terminal.SetPrompt(prompt + ": ")
	read := p.terminal.ReadLine
	if hidden {
		read = func() (string, error) { return p.terminal.ReadPassword(prompt + ": ") }
	}

	answer := make(chan string, 1)
	go func() { // a read of the terminal cannot be interrupted
		if line, err := read(); err == nil {
			answer <- strings.TrimSpace(line)
		} else {
			p.interrupt()
		}
	}()
	select {
	case line := <-answer:
		return line
	case <-ctx.Done():
		fmt.Fprint(p.call.Err, "\r\n")
		return ""
	}
}
