package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Reference returns the help of all commands below c as Markdown. For the flags of servers
// it links to serverPage.
func (c *Command) Reference(serverPage string) string {
	var b strings.Builder
	cell := strings.NewReplacer("|", `\|`, "<", `\<`, "*", `\*`)
	b.WriteString("| command | group | summary |\n|---|---|---|\n")
	for _, sub := range c.Commands {
		fmt.Fprintf(&b, "| [%s](#%s-%[1]s) | %[3]s | %s |\n", sub.Name, Program, cmp.Or(sub.Group, "Commands"), sub.Summary)
	}
	for p := range c.All() {
		one := p.Command()
		if one == c {
			continue
		}
		fmt.Fprintf(&b, "\n%s %s\n\n%s.\n", strings.Repeat("#", min(len(p), 3)), p, one.Summary)
		if one.About != "" {
			fmt.Fprintf(&b, "\n%s\n", paragraphs(one.About))
		}
		if one.Action.run == nil {
			continue
		}
		fmt.Fprintf(&b, "\nUsage: `%s`\n\n```sh\n%s\n```\n", p.usage(), strings.TrimSpace(one.Examples))
		if one.Action.server {
			fmt.Fprintf(&b, "\nIts flags are the keys of its [configuration](%s).\n", serverPage)
			continue
		}
		header := "\n| flag | meaning |\n|---|---|\n"
		for _, f := range p.Flags() {
			if f == outputFlag || f == contextFlag { // the page explains them once
				continue
			}
			fmt.Fprintf(&b, "%s| `%s` | %s |\n", header, strings.ReplaceAll(spelling(f), "|", `\|`), cell.Replace(description(f)))
			header = ""
		}
	}
	return b.String()
}

// paragraphs turns the text of a help into Markdown. Indented lines keep their layout.
func paragraphs(text string) string {
	all := strings.Split(strings.Trim(text, "\n"), "\n\n")
	for i, p := range all {
		if slices.ContainsFunc(strings.Split(p, "\n"), func(line string) bool { return strings.HasPrefix(line, " ") }) {
			all[i] = "```text\n" + p + "\n```"
		} else {
			all[i] = strings.NewReplacer("*", `\*`, "<", `\<`).Replace(p)
		}
	}
	return strings.Join(all, "\n\n")
}
