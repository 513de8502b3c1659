package cmd

import (
	"strings"

	"github.com/barrage-im/barrage/fleet/gitops/change"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

// planMarkdown formats a plan for a pull request, or the error that prevented it. Texts from the
// fleet file, Git and the clusters appear only in code blocks, where markup and mentions have no effect.
func planMarkdown(plan *change.Plan, err error) string {
	if err != nil {
		return "### Fleet plan: failed\n" + codeBlock(err.Error())
	}

	text := "### Fleet plan: " + human.Count(len(plan.Steps), "step", "steps") + "\n"
	if len(plan.Refused) > 0 {
		text = "### Fleet plan: refused\n" + codeBlock(plan.Refused.Error())
	}

	// What could not be compared goes into a collapsed section of its own.
	seen := *plan
	seen.Unseen = nil
	text += codeBlock(seen.Lines()...)
	if len(plan.Unseen) > 0 {
		text += "\n<details><summary>What could not be compared</summary>\n" + codeBlock(plan.Unseen...) + "\n</details>\n"
	}
	return text
}

// codeBlock puts lines between fences that none of them can close.
func codeBlock(lines ...string) string {
	if len(lines) == 0 {
		return ""
	}

	text := strings.Join(lines, "\n")
	fence := "```"
	for strings.Contains(text, fence) {
		fence += fence
	}
	return "\n" + fence + "text\n" + text + "\n" + fence + "\n"
}
