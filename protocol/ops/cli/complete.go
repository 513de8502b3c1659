package cli

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

// completeWord is the hidden command that the scripts call, with the words up to the cursor.
// It prints a candidate and its description in each line. Without candidates, the shell
// completes the names of files.
const completeWord = "__complete"

var scripts = map[string]string{
	"bash": `_barrage() {
	local word rest
	COMPREPLY=()
	while IFS=$'\t' read -r word rest; do
		COMPREPLY+=("$word")
	done < <(barrage __complete "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
}
complete -o default -F _barrage barrage
`,
	"zsh": `#compdef barrage
_barrage() {
	local -a found
	found=(${(f)"$(barrage __complete "${(@)words[2,CURRENT]}" 2>/dev/null)"})
	if (($#found)); then
		found=("${(@)found//$'\t'/:}")
		_describe barrage found
	else
		_files
	fi
}
if [[ $funcstack[1] == _barrage ]]; then _barrage; else compdef _barrage barrage; fi
`,
	"fish": `function __barrage_complete
	set -l current (commandline -ct)
	set -l found (barrage __complete (commandline -opc)[2..] "$current" 2>/dev/null)
	if set -q found[1]
		printf '%s\n' $found
	else
		__fish_complete_path "$current"
	end
end
complete -c barrage -f -a '(__barrage_complete)'
`,
}

// Completion returns the command "barrage completion".
func Completion() *Command {
	return &Command{
		Name: "completion", Args: "bash|zsh|fish", Summary: "Print a script that completes commands and flags in a shell",
		Examples: `
# In ~/.bashrc:
source <(barrage completion bash)
# In ~/.zshrc, after compinit:
source <(barrage completion zsh)
# Once, for fish:
barrage completion fish > ~/.config/fish/completions/barrage.fish`,
		Action: Do(nil, func(_ context.Context, c *Call, _ *NoFlags) error {
			script, ok := scripts[c.Args[0]]
			if !ok {
				return ops.Usagef("unknown shell %.80q; use bash, zsh or fish", c.Args[0])
			}
			return c.Printf(map[string]string{"shell": c.Args[0], "script": script}, "%s", strings.TrimSpace(script))
		}),
	}
}

func (c *Command) complete(words []string, w io.Writer) error {
	if len(words) == 0 {
		return nil
	}

	before := words[:len(words)-1]
	current := words[len(words)-1]
	found := map[string]string{}
	if !slices.Contains(before, "--") {
		found = c.candidates(before, current)
	}

	for _, word := range slices.Sorted(maps.Keys(found)) {
		if strings.HasPrefix(word, current) {
			if _, err := fmt.Fprintf(w, "%s\t%s\n", word, found[word]); err != nil {
				return err
			}
		}
	}
	return nil
}

// candidates returns the words that may follow, with their descriptions.
func (c *Command) candidates(before []string, current string) map[string]string {
	p, _, _ := c.find(before) // after a mistake, p is the last command that was understood
	found := map[string]string{}
	last := ""
	if len(before) > 0 {
		last = before[len(before)-1]
	}

	flags := p.Flags()
	flagAwaitingValue := slices.IndexFunc(flags, func(f config.Flag) bool {
		return f.Value != "" && (last == "--"+f.Name || f.Short != "" && last == "-"+f.Short)
	})

	switch {
	case flagAwaitingValue >= 0 && flags[flagAwaitingValue].Name == outputFlag.Name:
		found["table"] = "for people"
		found["json"] = "for scripts"
	case flagAwaitingValue >= 0 && flags[flagAwaitingValue].Name == contextFlag.Name, strings.HasPrefix(p.String(), Program+" context ") && last == p.Command().Name:
		// The name of a saved context follows --context, and commands such as "barrage context use".
		saved, _ := readContexts() // a broken file has no names
		for name, values := range saved.Contexts {
			found[name] = values.Server
		}
	case flagAwaitingValue >= 0: // without candidates, the shell completes file names
	case strings.HasPrefix(current, "-"):
		found["--help"] = "show the help"
		for _, f := range flags {
			found["--"+f.Name] = f.Help
		}
	case len(p.Command().Commands) > 0:
		for _, sub := range p.Command().Commands {
			found[sub.Name] = sub.Summary
		}
	case last == p.Command().Name:
		for _, word := range p.Command().Choices() {
			found[word] = ""
		}
	}
	return found
}
