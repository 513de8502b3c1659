package released

import (
	"regexp"
	"slices"
	"strings"
)

// A Run runs the program with variables of the environment, NAME=value. It returns all
// that the program printed, and its exit code.
type Run func(environ []string, args ...string) (output string, code int)

var (
	longFlag   = regexp.MustCompile(`(?m)^ +(?:-([a-z]), )?--([a-z0-9-]+)( [A-Z]\S*)?$`)
	plainFlag  = regexp.MustCompile(`(?m)^  -([a-z0-9-]+)( \w+)?$`) // as package flag prints them
	command    = regexp.MustCompile(`(?m)^  ([a-z][a-z-]*) `)
	word       = regexp.MustCompile(`[a-z][a-z-]+`)
	choice     = regexp.MustCompile(`(\S+ )?\[?([a-z]+(?:\|[a-z]+)+)`)
	envName    = regexp.MustCompile(`BARRAGE_[A-Z0-9_]+`)
	settingKey = regexp.MustCompile(`(?m)^    "key": "(.*)"`)
)

// Commands lists the commands with their flags, and the variables that stand for flags
// of processes.
func Commands(run Run) (lines []string) {
	help, _ := run(nil, "help")
	for _, c := range command.FindAllStringSubmatch(help, -1) {
		lines = append(lines, options(run, c[1])...)
		page, _ := run(nil, c[1], "--help")
		refusal, code := run(nil, c[1], "what", "--help")
		if code == 0 { // it takes any word, and has no commands of its own
			refusal = ""
		}
		words := word.FindAllString(refusal, -1)
		for _, row := range command.FindAllStringSubmatch(page, -1) {
			words = append(words, row[1])
		}
		slices.Sort(words)
		for _, w := range slices.Compact(words) {
			own, code := run(nil, c[1], w, "--help")
			if code == 0 && (strings.HasPrefix(own, "Usage: barrage "+c[1]+" "+w+" ") || strings.Contains(page, "\n  "+w+" ")) {
				lines = append(lines, options(run, c[1], w)...)
			}
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

// options lists a command with its flags and variables, from what its help says.
func options(run Run, path ...string) []string {
	page, code := run(nil, append(slices.Clone(path), "--help")...)
	if code != 0 {
		return nil
	}
	name := strings.Join(path, " ")
	lines := []string{name}
	add := func(dashes, flag, value string) {
		if value != "" {
			value = " VALUE"
		}
		lines = append(lines, name+" "+dashes+flag+value)
	}
	for _, f := range longFlag.FindAllStringSubmatch(page, -1) {
		add("--", f[2], f[3])
		if f[1] != "" {
			add("-", f[1], f[3])
		}
	}
	for _, f := range plainFlag.FindAllStringSubmatch(page, -1) {
		add("--", f[1], f[2])
	}
	usage, _, _ := strings.Cut(page, "\n")
	for _, c := range choice.FindAllStringSubmatch(usage, -1) {
		if !strings.HasPrefix(strings.TrimPrefix(c[1], "["), "-") { // skips the values of a flag, such as -o table|json
			for w := range strings.SplitSeq(c[2], "|") {
				lines = append(lines, name+" takes "+w)
			}
		}
	}
	if len(path) == 1 { // only a top-level command can be a process
		for _, v := range variables(run, name) {
			lines = append(lines, name+" $"+v)
		}
	}
	return lines
}

// variables returns the environment variables from which a process reads its
// configuration. Other commands have none. It sets each candidate and runs "config show".
// A real variable is then named in an error, or shown as the origin of its key.
func variables(run Run, process string) (found []string) {
	show := []string{"config", "show", "--for", process, "-o", "json"}
	settings, _ := run(nil, show...)
	var asked []string
	for _, key := range settingKey.FindAllStringSubmatch(settings, -1) {
		name := "BARRAGE_" + strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(key[1]))
		asked = append(asked, name, name+"_FILE")
	}
	for len(asked) > 0 {
		var environ []string
		for _, name := range asked {
			environ = append(environ, name+"=x")
		}
		output, _ := run(environ, show...)
		is := map[string]bool{} // for each name in the output: whether the process reads it
		for line := range strings.Lines(output) {
			line, _, unknown := strings.Cut(line, " names no key")
			for _, name := range envName.FindAllString(line, -1) {
				is[name] = !unknown
			}
		}
		rest := asked[:0:0]
		for _, name := range asked {
			if yes, named := is[name]; yes {
				found = append(found, name)
			} else if !named {
				rest = append(rest, name)
			}
		}
		if len(rest) == len(asked) {
			break
		}
		asked = rest
	}
	slices.Sort(found)
	return found
}
