package main

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestDevServerEndsWithItsWindow(t *testing.T) {
	need.Tier(t, need.Slow)
	window, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Skipf("no terminal can be made here: %v", err)
	}
	defer window.Close()
	if err := unix.IoctlSetPointerInt(int(window.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	inside, err := unix.IoctlRetInt(int(window.Fd()), unix.TIOCGPTPEER)
	if err != nil {
		t.Skipf("no terminal can be made here: %v", err)
	}
	terminal := os.NewFile(uintptr(inside), "terminal")
	defer terminal.Close()
	cmd, lines := begin(t, func(c *exec.Cmd) {
		c.Stdin = terminal
		c.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	}, "dev", "--http", "127.0.0.1:0", "--tcp", "127.0.0.1:0")
	for lines.Scan() && !strings.Contains(lines.Text(), "Ctrl-C") {
	}
	_ = window.Close()
	for lines.Scan() { // to its end
	}
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
}
