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

	"github.com/barrage-im/barrage/protocol/ops/cli"
)

var settingKey = regexp.MustCompile(`"key": "(.*)"`)

// commands lists the commands with the flags and fixed words that they accept, and the variables
// that stand for flags of servers.
func (p Program) commands(t *testing.T) (lines []string) {
	promised := read(t, "commands")
	for path := range p.Root.All() {
		if len(path) == 1 {
			continue // the root command
		}

		name := strings.TrimPrefix(path.String(), cli.Program+" ")
		lines = append(lines, name)
		lines = append(lines, flagsOf(name, path)...)
		for _, word := range path.Command().Choices() {
			lines = append(lines, name+" takes "+word)
		}
		if path.Command().Config() != nil {
			lines = append(lines, p.variables(t, name)...)
		}

		// In earlier releases, some command groups listed the flags of their subcommands. Such a
		// promise is still kept if a subcommand accepts the flag.
		for _, sub := range path.Command().Commands {
			for _, line := range flagsOf(name, append(slices.Clip(path), sub)) {
				if path.Flags() == nil && slices.Contains(promised, line) {
					lines = append(lines, line)
				}
			}
		}
	}
	return lines
}

func flagsOf(command string, path cli.Path) (lines []string) {
	for _, f := range path.Accepted() {
		value := ""
		if f.Value != "" {
			value = " VALUE"
		}

		dashes := "--"
		if len(f.Name) == 1 {
			dashes = "-"
		}
		lines = append(lines, command+" "+dashes+f.Name+value)
		if f.Short != "" {
			lines = append(lines, command+" -"+f.Short+value)
		}
	}
	return lines
}

// variables lists the environment variables that a process reads. It sets each candidate and
// runs "config show", which names a real variable as the origin of its key or in an error.
func (p Program) variables(t *testing.T, process string) (lines []string) {
	show := []string{"config", "show", "--for", process, "-o", "json"}
	settings := p.run(t, show...)
	names := []string{"BARRAGE_CONFIG"}
	for _, key := range settingKey.FindAllStringSubmatch(settings, -1) {
		name := "BARRAGE_" + strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(key[1]))
		names = append(names, name, name+"_FILE")
	}

	for _, name := range names {
		t.Setenv(name, name) // an error about a missing file then has the name too
		output := p.run(t, show...)
		check(t, os.Unsetenv(name))
		if strings.Contains(output, name) && !strings.Contains(output, name+" names no key") {
			lines = append(lines, process+" $"+name)
		}
	}
	return lines
}

var export = regexp.MustCompile(`BARRAGE_CORE_SERVER=(` + localAddress.String() + `)`)

// outputs runs each command of output.txt, whose lines are "command: member kind", against "barrage dev".
// It lists the top-level members of the JSON that the commands print.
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
