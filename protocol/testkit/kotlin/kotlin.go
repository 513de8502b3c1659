// Package kotlin builds the Kotlin SDK for tests on real processes.
package kotlin

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// Driver returns the command that runs a program in protocol/kotlin/test/drivers, such as "Crowd".
func Driver(t testing.TB, name string) []string {
	t.Helper()
	java := need.Program(t, "java")
	classPath := Build(t, "tests")

	// A test may start dozens of these, so each must start quickly and stay small.
	mainClass := "im.barrage.test." + strings.ToLower(name) + "." + name + "Kt"
	return []string{java, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xmx128m", "-cp", classPath, mainClass}
}

// Build runs protocol/kotlin/build.sh, and returns its output. That compiles only what has changed.
func Build(t testing.TB, args ...string) string {
	t.Helper()
	need.Program(t, "kotlinc")

	goMod := run(t, "go", "env", "GOMOD")
	return run(t, filepath.Join(filepath.Dir(goMod), "protocol/kotlin/build.sh"), args...)
}

func run(t testing.TB, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stderr = t.Output()

	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", cmd, err)
	}
	return strings.TrimSpace(string(out))
}
