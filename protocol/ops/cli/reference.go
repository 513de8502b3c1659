package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/ops/config"
)

// SharedFlags is a section of the reference for flags that many commands have.
type SharedFlags struct {
	Title   string
	Command string // a command with exactly these flags, such as "barrage status"
}

// Reference returns the help of all commands below c as Markdown. For the flags of servers
// it links to serverPage.
func (c *Command) Reference(serverPage string, shared ...SharedFlags) string {
	var b strings.Builder
	described := flagIndex{}
	b.WriteString("| command | group | summary |\n|---|---|---|\n")
	for _, sub := range c.Commands {
		fmt.Fprintf(&b, "| [%s](#%s-%[1]s) | %[3]s | %s |\n", sub.Name, Program, cmp.Or(sub.Group, "Commands"), sub.Summary)
	}

	for _, section := range shared {
		fmt.Fprintf(&b, "\n## %s\n", section.Title)
		for p := range c.All() {
			if p.String() == section.Command {
				b.WriteString(described.table(section.Title, p.Flags()))
			}
		}
	}

	for p := range c.All() {
		command := p.Command()
		if command == c {
			continue
		}

		fmt.Fprintf(&b, "\n%s %s\n\n%s.\n", strings.Repeat("#", min(len(p), 3)), p, command.Summary)
		if command.About != "" {
			fmt.Fprintf(&b, "\n%s\n", paragraphs(command.About))
		}
		if command.Action.run == nil {
			continue
		}

		fmt.Fprintf(&b, "\nUsage: `%s`\n\n```sh\n%s\n```\n", p.usage(), strings.TrimSpace(command.Examples))
		if command.Action.server {
			fmt.Fprintf(&b, "\nIts flags are the keys of its [configuration](%s).\n", serverPage)
			continue
		}
		b.WriteString(described.table(p.String(), p.Flags()))
	}
	return b.String()
}

// A flagIndex maps the table row of each flag to the heading of the first section that has it.
type flagIndex map[string]string

// table returns the table of flags below a heading. Flags that an earlier section has described
// become one row with a link to it, unless that would replace a single row.
func (index flagIndex) table(heading string, flags []config.Flag) string {
	flags = slices.DeleteFunc(flags, func(f config.Flag) bool {
		return f == outputFlag || f == contextFlag // the page explains them once
	})
	if len(flags) == 0 {
		return ""
	}

	shared := map[string][]string{} // names of flags, by the earlier section
	for _, f := range flags {
		if section, ok := index[flagRow(f)]; ok {
			shared[section] = append(shared[section], "`--"+f.Name+"`")
		}
	}

	var own, links []string
	for _, f := range flags {
		row := flagRow(f)
		section, ok := index[row]
		if !ok {
			index[row] = heading
		}
		if names := shared[section]; len(names) > 1 {
			anchor := strings.ReplaceAll(strings.ToLower(section), " ", "-")
			link := fmt.Sprintf("| %s | see [%s](#%s) |", strings.Join(names, ", "), section, anchor)
			if !slices.Contains(links, link) {
				links = append(links, link)
			}
		} else {
			own = append(own, row)
		}
	}

	return "\n| flag | meaning |\n|---|---|\n" + strings.Join(append(own, links...), "\n") + "\n"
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
