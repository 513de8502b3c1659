package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/ops/config"
)

// Reference returns the help of all commands below c as Markdown. For the flags of servers
// it links to serverPage.
func (c *Command) Reference(serverPage string) string {
	var b strings.Builder
	described := flagIndex{}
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
		if rows := described.rows(p); len(rows) > 0 {
			fmt.Fprintf(&b, "\n| flag | meaning |\n|---|---|\n%s\n", strings.Join(rows, "\n"))
		}
	}
	return b.String()
}

// A flagIndex maps the table row of each flag to the first command that has it.
type flagIndex map[string]string

// rows returns the table rows for the flags of a command. Flags that an earlier command has described
// become one row with a link to it, unless that would replace a single row.
func (index flagIndex) rows(p Path) []string {
	flags := slices.DeleteFunc(p.Flags(), func(f config.Flag) bool {
		return f == outputFlag || f == contextFlag // the page explains them once
	})
	shared := map[string][]string{} // names of flags, by the earlier command
	for _, f := range flags {
		if command, ok := index[flagRow(f)]; ok {
			shared[command] = append(shared[command], "`--"+f.Name+"`")
		}
	}
	var own, links []string
	for _, f := range flags {
		row := flagRow(f)
		command, ok := index[row]
		if !ok {
			index[row] = p.String()
		}
		if names := shared[command]; len(names) > 1 {
			anchor := strings.ReplaceAll(command, " ", "-")
			link := fmt.Sprintf("| %s | as in [%s](#%s) |", strings.Join(names, ", "), command, anchor)
			if !slices.Contains(links, link) {
				links = append(links, link)
			}
		} else {
			own = append(own, row)
		}
	}
	return append(own, links...)
}

var cellEscaper = strings.NewReplacer("|", `\|`, "<", `\<`, "*", `\*`)

func flagRow(f config.Flag) string {
	return fmt.Sprintf("| `%s` | %s |", strings.ReplaceAll(spelling(f), "|", `\|`), cellEscaper.Replace(description(f)))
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
