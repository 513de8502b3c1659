package cmd

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/change"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestMarkdownKeepsTextInCodeBlocks(t *testing.T) {
	const text = "a\n```\n````\n</details> @team [link](x)"
	got := planMarkdown(&change.Plan{
		Keys: []change.Key{{Key: text}}, Steps: []change.Step{{Do: text}}, Notes: []string{text}, Unseen: []string{text}, Refused: change.Refusals{{Cause: text}},
	}, nil)
	open, inside := 0, 0 // length of the open fence; mentions in blocks
	for line := range strings.Lines(got) {
		switch fence := len(line) - len(strings.TrimLeft(line, "`")); {
		case open == 0:
			open = fence
		case fence >= open:
			open = 0
		default:
			inside += strings.Count(line, "@team")
		}
	}
	if inside != 5 || strings.Count(got, "@team") != 5 || open != 0 || !strings.HasPrefix(got, "### Fleet plan: refused\n") {
		t.Error(got)
	}
}

func TestPlanWritesMarkdown(t *testing.T) {
	need.Tier(t, need.Slow)
	w := newWorld(t)
	w.edit(next, "1.5.0")
	// A pull request's job has no access to the clusters.
	if out, err := w.run("plan", "-o", "markdown", "--kubeconfig", w.kubeconfig+".missing"); err != nil || !strings.HasPrefix(out, "### Fleet plan: 3 steps") {
		t.Errorf("%v\n%s", err, out)
	} else if strings.Contains(out, "ignore-quorum") || !strings.Contains(out, "nothing renews the certificates") {
		t.Errorf("want the fleet file's warning, and none about the quorum:\n%s", out)
	}
	w.save(w.text() + "wavs: []\n")
	if out, err := w.run("plan", "-o", "markdown"); err == nil || !strings.Contains(out, "did you mean waves") {
		t.Errorf("%v\n%s", err, out)
	}
	if _, err := w.run("plan", "-o", "html"); err == nil || !strings.Contains(err.Error(), "or markdown") {
		t.Error(err)
	}
}
