package ops_test

import (
	"os/exec"
	"testing"

	"github.com/barrage-im/barrage/protocol/ops"
)

func TestShellQuotingRoundTrips(t *testing.T) {
	for _, text := range []string{"bin/barrage", "my chat/data", "Ann's", `$HOME "a" \b; *`, "~", "弾幕", ""} {
		word := ops.ShellWord(text)
		out, err := exec.CommandContext(t.Context(), "sh", "-c", "printf '[%s]' "+word).Output()
		if want := "[" + text + "]"; err != nil || string(out) != want {
			t.Errorf("%s is read as %s, %v; want %s", word, out, err, want)
		}
	}
}
