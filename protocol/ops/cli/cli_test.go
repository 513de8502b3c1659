package cli_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

type cookOptions struct {
	Server    string        `yaml:"server" env:"BARRAGE_CORE_SERVER" context:"server" value:"HOST:PORT" help:"address of the kitchen"`
	API       string        `yaml:"api" context:"api" help:"address of the menu"`
	TokenFile string        `yaml:"token_file" context:"token-file" help:"file with a token"`
	For       time.Duration `yaml:"for" help:"how long to cook"`
}

type ovenConfig struct {
	Heat int           `yaml:"heat" help:"degrees"`
	Log  ops.LogConfig `yaml:"log"`
}

type damage struct{ error }

func (damage) ExitCode() int { return 3 }

func tree() *cli.Command {
	cook := cli.Do(func() cookOptions { return cookOptions{Server: "home:1", For: time.Hour} }, func(_ context.Context, c *cli.Call, o *cookOptions) error {
		c.Progressf("stirring")
		return c.Printf(map[string]any{"dishes": c.Args}, "%v at %s for %v with %q", c.Args, o.Server, o.For, filepath.Base(o.TokenFile))
	})
	fail := func(err error) cli.Action {
		return cli.Do(nil, func(context.Context, *cli.Call, *cli.NoFlags) error { return err })
	}
	oven := cli.Serve(func() ovenConfig { return ovenConfig{Heat: 180, Log: ops.DefaultLog()} }, func(_ context.Context, c *cli.Call, o *ovenConfig) error {
		_, err := fmt.Fprintln(c.Out, o.Heat, c.Origins["heat"], o.Log.Format)
		return err
	})
	former := []cli.FormerFlag{{Name: "for", Neutral: []string{"0s"}}, {Name: "n"}}
	return &cli.Command{Name: cli.Program, Summary: "A house", Commands: []*cli.Command{
		{Name: "oven", Group: "Servers", Summary: "Run the oven", Action: oven, Commands: []*cli.Command{
			{Name: "break", Summary: "Break it", Action: fail(fmt.Errorf("door: %w", damage{errors.New("torn")}))},
		}},
		{Name: "kitchen", Summary: "Work in the kitchen", Former: former, Commands: []*cli.Command{
			{Name: "cook", Args: "DISH [SIDE]", Summary: "Cook a meal", Examples: "barrage kitchen cook soup", Action: cook},
			{Name: "slice", Args: "DISH", Summary: "Slice it", Action: cook, Without: []string{"for"}},
			{Name: "wash", Args: "[cups|pots] [MORE...]", Summary: "Wash up", Action: fail(nil), Former: former},
			{Name: "wipe", Summary: "Wipe the table", Action: fail(nil), Former: former, Refused: []string{"for"}},
			{Name: "burn", Summary: "Burn it", Action: fail(errors.New("smoke\nfire"))},
		}},
		cli.Contexts(), cli.Completion(),
	}}
}

// run returns the exit code and both outputs as one text.
func run(t *testing.T, line string) string {
	t.Helper()
	var out, diagnostics strings.Builder
	args := strings.Fields(line)
	if strings.HasSuffix(line, " ") {
		args = append(args, "")
	}
	code := tree().Main(t.Context(), args, &out, &diagnostics)
	return fmt.Sprintf("%d|%s|%s", code, &out, &diagnostics)
}

func expect(t *testing.T, cases ...string) {
	t.Helper()
	for i := 0; i < len(cases); i += 2 {
		if got := run(t, cases[i]); !strings.Contains(got, cases[i+1]) {
			t.Errorf("barrage %s:\n got %q\nwant %q", cases[i], got, cases[i+1])
		}
	}
}

func isolate(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	t.Setenv("BARRAGE_CONTEXTS_FILE", filepath.Join(dir, "new", "contexts.json"))
	t.Setenv("BARRAGE_CONTEXT", "")
	t.Setenv("BARRAGE_CORE_SERVER", "")
	return dir
}

func TestHelpInvocations(t *testing.T) {
	const want = `0|Cook a meal.

Usage:
  barrage kitchen cook DISH [SIDE] [flags]

Examples:
  barrage kitchen cook soup

Flags:
      --server HOST:PORT  address of the kitchen (or BARRAGE_CORE_SERVER; default: home:1)
      --api TEXT          address of the menu
      --token-file TEXT   file with a token
      --for DURATION      how long to cook (default: 1h)
      --context NAME      saved context with the cluster's address and credentials (or
                          BARRAGE_CONTEXT)
  -o, --output FORMAT     table or json (default: table)
|`
	for _, line := range []string{"help kitchen cook", "kitchen help cook", "kitchen cook --help", "kitchen cook soup -h", "--help kitchen cook"} {
		expect(t, line, want)
	}
	expect(t,
		"", "Servers:\n  oven ", "help", "\nCommands:\n  kitchen ", "kitchen", "0|Work in the kitchen.", "kitchen help", "0|Work in",
		"oven --help", "  break ", "oven help", "Flags of the section log:", "help kitchen cock", "did you mean cook?")
}

func TestHelpSaysThatItIsNotJSON(t *testing.T) {
	const warning = "warning: --output json has no effect on the help"
	expect(t, "help -o json", "0|A house.", "help -o json", warning, "help kitchen --output=json", warning, "kitchen cook -o json --help", warning)
	if got := run(t, "help -o table"); strings.Contains(got, "warning") {
		t.Error(got)
	}
}

func TestMistakesHaveOneForm(t *testing.T) {
	isolate(t)
	expect(t,
		"kitchen cock", "2||barrage kitchen: unknown command \"cock\"; did you mean cook?\nRun \"barrage kitchen --help\" for usage.\n",
		"kitchen dance", "use cook, slice, wash, wipe or burn",
		"cook", `did you mean "barrage kitchen cook"?`,
		"oven brake", "2||barrage oven: unknown command \"brake\"",
		"oven --heat 1 brake", "2||barrage oven: unknown command \"brake\"",
		"kitchen --for 1s", "2||barrage kitchen: a command is missing",
		"kitchen cook", "2||barrage kitchen cook: DISH is missing; usage: barrage kitchen cook DISH [SIDE] [flags]\n",
		"kitchen cook a b c", `2||barrage kitchen cook: unexpected argument "c"`,
		"kitchen cook a --sever x", "2||barrage kitchen cook: unknown flag --sever; did you mean --server?",
		"kitchen cook a --api --context=eu", "2||barrage kitchen cook: --api needs a value, but a flag follows it",
		"kitchen cook a --context=", "2||barrage kitchen cook: --context is empty",
		"kitchen cook a --for 5", "2||barrage kitchen cook: --for: ",
		"kitchen cook a -o xml", `2||barrage kitchen cook: --output "xml": use table or json`,
		"kitchen cook a -o table --json", "2||",
		"kitchen wash --server x", "2||barrage kitchen wash: unknown flag --server",
		"kitchen burn", "1||barrage kitchen burn: smoke\nbarrage kitchen burn: fire\n",
		"oven break", "3||barrage oven break: door: torn\n")
}

func TestFlagsAndFormats(t *testing.T) {
	isolate(t)
	t.Setenv("BARRAGE_HEAT", "200")
	const json = "0|{\n  \"dishes\": [\n    \"a\"\n  ]\n}\n|"
	expect(t,
		"kitchen cook a --for 1m b", "0|[a b] at home:1 for 1m0s",
		"--server cook kitchen cook a", "0|[a] at cook ",
		"kitchen cook -- -x help", "0|[-x help] ",
		"kitchen cook a -o json", json, "kitchen cook a -ojson", json, "kitchen cook a --json", json, "-o json kitchen cook a --json", json, "kitchen cook a --json=false", "0|[a]",
		"kitchen wash a b c d", "0||",
		"kitchen slice a --for 1m", "|barrage kitchen slice: warning: --for has no effect on this command\n",
		"__complete kitchen slice --f", "0||",
		"kitchen wash --for 1m -n 3", "0||barrage kitchen wash: warning: --for has no effect on this command\nbarrage kitchen wash: warning: -n has no effect",
		"kitchen wipe --for 1m", "2||barrage kitchen wipe: --for cannot be used with this command", "kitchen wipe --for 0s", "0||barrage kitchen wipe: warning:",
		"kitchen wipe --for 0s --for 1m", "--for cannot be used",
		"kitchen burn --for 1m", "unknown flag --for\n",
		"kitchen wash --fort 1m", "unknown flag --fort\n",
		"oven", "0|200 BARRAGE_HEAT text\n", "oven --heat 9 -o json", "0|9 --heat json\n")
}

func TestContexts(t *testing.T) {
	dir := isolate(t)
	t.Chdir(dir)
	if err := os.WriteFile("eu.jwt", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	expect(t,
		"context list", "0|there are no contexts",
		"kitchen cook a --context eu", `2||barrage kitchen cook: there is no context "eu"`,
		"context set eu", "needs --server or --api",
		"context set eu --server http://eu:1", "use HOST:PORT",
		"context set eu --api https://eu/#token=secret", "2||barrage context set: --api: use a URL without a token",
		"context set eu --server eu:1 --tls missing", "2||barrage context set: --tls: ",
		"context set eu --server eu:1", "0|saved eu; the current context is eu",
		"context set eu --api https://eu --token-file eu.jwt", "0|",
		"context set us --server us:1", "the current context is eu",
		"context list", filepath.Join(dir, "eu.jwt"),
		"kitchen cook a", `at eu:1 for 1h0m0s with "eu.jwt"`,
		"kitchen cook a --api https://other", `at eu:1 for 1h0m0s with "."`,
		"kitchen cook a --context us", "at us:1",
		"kitchen cook a --context us --server x:1", "at x:1",
		"__complete kitchen cook --context ", "0|eu\teu:1\nus\tus:1\n|",
		"context use ap", "use eu or us",
		"context set web --api https://web", "0|",
		"kitchen cook a --context web", "2||barrage kitchen cook: the context web has no core node",
		"context use us", "0|",
		"kitchen cook a", "at us:1",
		"context use eu", "0|")
	t.Setenv("BARRAGE_CORE_SERVER", "env:1")
	expect(t,
		"kitchen cook a", `at env:1 for 1h0m0s with "."`, // nothing of the current context
		"kitchen cook a --context eu", "at eu:1",
		"context list", "warning: BARRAGE_CORE_SERVER is set",
		"context remove eu", "0|removed eu; there is no current context")

	t.Setenv("BARRAGE_CORE_SERVER", "")
	if err := os.WriteFile(os.Getenv("BARRAGE_CONTEXTS_FILE"), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	expect(t, "kitchen cook a", "correct the file or remove it", "context set a --server a:1", "correct the file or remove it",
		"kitchen wash", "0||", "kitchen cook a --server a:1 --api b --token-file c", "0|[a]")
}

func TestContextsThatAreSavedAtOnceAreAllKept(t *testing.T) {
	isolate(t)
	var all sync.WaitGroup
	for i := range 10 {
		all.Go(func() { expect(t, fmt.Sprintf("context set c%d --server kept:1", i), "0|") })
	}
	all.Wait()
	if got := run(t, "context list"); strings.Count(got, "kept:1") != 10 {
		t.Error(got)
	}
}

func TestCandidatesForCompletion(t *testing.T) {
	isolate(t)
	expect(t,
		"__complete k", "0|kitchen\tWork in the kitchen\n|",
		"__complete help kitchen c", "0|cook\tCook a meal\n|",
		"__complete kitchen cook --f", "0|--for\thow long to cook\n|",
		"__complete kitchen wash ", "0|cups\t\npots\t\n|",
		"__complete kitchen wash -o j", "0|json\t",
		"__complete kitchen cook --api ", "0||",
		"__complete", "0||")
}

func TestProcessExitsWithBlockedOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, writer := io.Pipe()
		if got := tree().Main(t.Context(), []string{"kitchen", "burn"}, io.Discard, writer); got != 1 {
			t.Errorf("exit code %d, want 1", got)
		}
		_ = reader.Close()
	})
}
