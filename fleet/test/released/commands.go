package released

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	flagRow    = regexp.MustCompile(`(?m)^ +(?:(-[a-z]), )?(--[a-z0-9-]+)( [A-Z]\S*)?$`)
	commandRow = regexp.MustCompile(`(?m)^  ([a-z][a-z-]*) `)
	word       = regexp.MustCompile(`[a-z][a-z-]+`)
	choice     = regexp.MustCompile(`(\S+ )?\[?([a-z]+(?:\|[a-z]+)+)`)
	settingKey = regexp.MustCompile(`"key": "(.*)"`)
)

// commands lists the commands with their flags, and the variables that stand for flags
// of processes.
func (p Program) commands(t *testing.T) (lines []string) {
	promised := read(t, "commands")
	help, _ := p.run(t, "help")
	for _, row := range commandRow.FindAllStringSubmatch(help, -1) {
		name := row[1]
		page, _ := p.run(t, name, "--help")
		lines = slices.Concat(lines, options(name, page), p.variables(t, name))

		// Any word of the help, or of the answer to an unknown word, may be a subcommand. So may
		// a word of the list, since some subcommands appear in neither.
		refusal, _ := p.run(t, name, "unknown", "--help")
		words := word.FindAllString(page+refusal, -1)
		for _, line := range promised {
			if sub, ok := strings.CutPrefix(line, name+" "); ok && word.FindString(sub) == sub {
				words = append(words, sub)
			}
		}
		slices.Sort(words)
		for _, sub := range slices.Compact(words) {
			own, code := p.run(t, name, sub, "--help")
			named := regexp.MustCompile(`^Usage: barrage ` + name + ` ` + sub + `\s`).MatchString(own)
			if code == 0 && (named || strings.Contains(page, "\n  "+sub+" ")) {
				lines = append(lines, options(name+" "+sub, own)...)
			}
		}
	}
	return lines
}

// options lists a command with the flags and the fixed words that its help shows.
func options(command, help string) []string {
	lines := []string{command}
	for _, f := range flagRow.FindAllStringSubmatch(help, -1) {
		value := ""
		if f[3] != "" {
			value = " VALUE"
		}
		lines = append(lines, command+" "+f[2]+value)
		if f[1] != "" {
			lines = append(lines, command+" "+f[1]+value)
		}
	}
	usage, _, _ := strings.Cut(help, "\n")
	for _, c := range choice.FindAllStringSubmatch(usage, -1) {
		if !strings.HasPrefix(strings.TrimPrefix(c[1], "["), "-") { // skips the values of a flag, such as -o table|json
			for w := range strings.SplitSeq(c[2], "|") {
				lines = append(lines, command+" takes "+w)
			}
		}
	}
	return lines
}

// variables lists the environment variables that a process reads. It sets each candidate and
// runs "config show", which names a real variable as the origin of its key or in an error.
func (p Program) variables(t *testing.T, process string) (lines []string) {
	show := []string{"config", "show", "--for", process, "-o", "json"}
	settings, _ := p.run(t, show...) // a command that is no process has none
	names := []string{"BARRAGE_CONFIG"}
	for _, key := range settingKey.FindAllStringSubmatch(settings, -1) {
		name := "BARRAGE_" + strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(key[1]))
		names = append(names, name, name+"_FILE")
	}
	for _, name := range names {
		t.Setenv(name, name) // an error about a missing file then has the name too
		output, _ := p.run(t, show...)
		check(t, os.Unsetenv(name))
		if strings.Contains(output, name) && !strings.Contains(output, name+" names no key") {
			lines = append(lines, process+" $"+name)
		}
	}
	return lines
}

var export = regexp.MustCompile(`BARRAGE_CORE_SERVER=(` + localAddress.String() + `)`)

// outputs runs the commands that are the titles of output.txt against "barrage dev". It lists
// the top-level members of the JSON that they print.
func (p Program) outputs(t *testing.T) (lines []string) {
	data := t.TempDir()
	server := export.FindStringSubmatch(p.dev(t, data))
	if server == nil {
		t.Fatal("barrage dev does not name its core node")
	}
	t.Setenv("BARRAGE_CORE_SERVER", server[1])
	t.Setenv("BARRAGE_OPERATOR_TLS", filepath.Join(data, "operator"))
	for command := range byTitle(read(t, "output")) {
		var members map[string]any
		check(t, json.Unmarshal([]byte(p.must(t, strings.Fields(command)...)), &members))
		for name, value := range members {
			lines = append(lines, command+": "+name+" "+valueKinds[reflect.ValueOf(value).Kind()])
		}
	}
	return lines
}

var valueKinds = map[reflect.Kind]string{
	reflect.String: "text", reflect.Float64: "number", reflect.Bool: "yes or no", reflect.Slice: "list", reflect.Map: "object", reflect.Invalid: "null",
}
