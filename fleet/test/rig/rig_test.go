package rig

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestScopeReturnsFailuresAndCleansUp(t *testing.T) {
	s := &Scope{Dir: t.TempDir(), Log: t.Output()}
	defer s.Close()
	var p *Process
	must(t, s.Do(t.Context(), func(t T) {
		p = NewProcess(t, "sleeper", "sleep", "", "600")
		p.Start(t)
	}))
	err := s.Do(t.Context(), func(inner T) {
		NewProcess(inner, "missing", filepath.Join(s.Dir, "missing"), "").Start(inner)
		t.Error("the function continued after a fatal error")
	})
	if err == nil || !strings.Contains(err.Error(), "start missing") {
		t.Errorf("Do() = %v, want the error of Start", err)
	}
	if !p.Running() {
		t.Error("the process ended before Close")
	}
	s.Close()
	if left, err := os.ReadDir(s.Dir); err != nil || len(left) > 0 || p.Running() {
		t.Errorf("after Close: files %v (%v), running %v", left, err, p.Running())
	}
}

func TestReadyReportsAnEarlyExit(t *testing.T) {
	p := NewProcess(t, "server", "sh", FreeAddress(t), "-c", "echo no disk; exit 3")
	p.Start(t)
	if err := p.Ready(t.Context()); err == nil || !strings.Contains(err.Error(), "no disk") {
		t.Errorf("Ready() = %v, want the output of the process", err)
	}
	if code := p.State().ExitCode(); code != 3 {
		t.Errorf("exit code %d, want 3", code)
	}
}
