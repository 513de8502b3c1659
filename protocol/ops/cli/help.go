package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/ops/config"
)

const (
	helpWidth  = 100 // columns
	helpColumn = 32  // where descriptions begin at the latest
)

const serverNote = `Each flag is also a key of the YAML file given by --config, and a variable: --log-level is
log.level and BARRAGE_LOG_LEVEL. Flags override variables, and variables override the file.`

// A section is a list of commands or flags below a heading.
type section struct {
	heading string
	rows    [][2]string // name and description
}

func appendRow(sections []section, heading, name, text string) []section {
	i := slices.IndexFunc(sections, func(s section) bool { return s.heading == heading })
	if i < 0 {
		i = len(sections)
		sections = append(sections, section{heading: heading})
	}
	sections[i].rows = append(sections[i].rows, [2]string{name, text})
	return sections
}

// Help returns the command's help.
func (p Path) Help() string {
	c := p.Command()
	var b strings.Builder
	fmt.Fprintf(&b, "%s.\n", c.Summary)
	if c.About != "" {
		fmt.Fprintf(&b, "\n%s\n", strings.TrimSpace(c.About))
	}

	b.WriteString("\nUsage:\n")
	if c.Action.run != nil {
		fmt.Fprintf(&b, "  %s\n", p.usage())
	}
	if len(c.Commands) > 0 {
		fmt.Fprintf(&b, "  %s COMMAND\n", p)
	}

	var commands []section
	for _, sub := range c.Commands {
		commands = appendRow(commands, cmp.Or(sub.Group, "Commands"), sub.Name, sub.Summary)
	}
	writeSections(&b, commands)

	if c.Examples != "" {
		fmt.Fprintf(&b, "\nExamples:\n  %s\n", strings.ReplaceAll(strings.TrimSpace(c.Examples), "\n", "\n  "))
	}

	var flags []section
	for _, f := range p.Flags() {
		heading := "Flags"
		if f.Section != "" && c.Action.server {
			heading = "Flags of the section " + f.Section
		}
		name := spelling(f)
		if f.Short == "" {
			// Leave the width of "-o, " blank, so that the long names line up.
			name = "    " + name
		}
		flags = appendRow(flags, heading, name, description(f))
	}
	writeSections(&b, flags)

	if c.Action.server {
		fmt.Fprintf(&b, "\n%s\n", serverNote)
	}
	if len(c.Commands) > 0 {
		fmt.Fprintf(&b, "\nRun \"%s COMMAND --help\" for more about a command.\n", p)
	}

	// Blank lines between examples were indented too. Remove those trailing spaces.
	return strings.ReplaceAll(b.String(), "\n  \n", "\n\n")
}

func (p Path) usage() string {
	return strings.Join(strings.Fields(p.String()+" "+p.Command().Args), " ") + " [flags]"
}

// spelling returns a flag as it is typed: "-o, --output FORMAT".
func spelling(f config.Flag) string {
	text := strings.TrimSpace("--" + f.Name + " " + f.Value)
	if f.Short != "" {
		text = "-" + f.Short + ", " + text
	}
	return text
}

func description(f config.Flag) string {
	var notes []string
	if env := f.Tag.Get("env"); env != "" {
		notes = append(notes, "or "+env)
	}
	if f.Default != "" {
		notes = append(notes, "default: "+f.Default)
	}
	if len(notes) == 0 {
		return f.Help
	}
	return fmt.Sprintf("%s (%s)", f.Help, strings.Join(notes, "; "))
}

// writeSections aligns the descriptions of all sections, and wraps them.
func writeSections(b *strings.Builder, sections []section) {
	column := 0
	for _, s := range sections {
		for _, row := range s.rows {
			column = max(column, min(len(row[0])+3, helpColumn))
		}
	}

	for _, s := range sections {
		fmt.Fprintf(b, "\n%s:\n", s.heading)
		for _, row := range s.rows {
			line := "  " + row[0]
			for i, word := range strings.Fields(row[1]) {
				nameTooWide := i == 0 && len(line) >= column
				lineFull := i > 0 && len(line)+len(word) >= helpWidth
				if nameTooWide || lineFull {
					fmt.Fprintln(b, line)
					line = ""
				}
				line = fmt.Sprintf("%-*s %s", column, line, word)
			}
			fmt.Fprintln(b, line)
		}
	}
}
