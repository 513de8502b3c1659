package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/guide"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

var (
	// commandLine finds commands in a block that lacks the language "sh".
	commandLine = regexp.MustCompile(`(?m)^(\$|barrage|curl) `)

	// sampleAddress matches the addresses that a test must replace with its own.
	sampleAddress = regexp.MustCompile(`example\.com|\b10\.0\.0\.|:(8080|9000)\b`)
)

// A guideReader follows a page of docs/guide in a shell, as a user would. Its directory has the
// files that the page shows, such as the block "yaml policies.yaml". Exported variables carry over
// to the next block. The test fails if a command fails, or if a block of commands is never run.
type guideReader struct {
	t       *testing.T
	dir     string
	pending guide.Blocks // the commands that have not run yet

	serverEnv    []string // tells commands where the server is
	replacements []string // pairs of a placeholder and its value
}

func readGuide(t *testing.T, page string) *guideReader {
	t.Helper()

	r := &guideReader{t: t, dir: t.TempDir()}
	succeed(t, os.Symlink(rig.Binary(t), filepath.Join(r.dir, "barrage")))
	r.save(".exports", "")

	// By default, curl succeeds whatever the status of the response is.
	need.Program(t, "curl")
	r.save(".curlrc", "fail-with-body\nsilent\nshow-error\n")

	for _, block := range guide.Read(t, "../../../docs/guide/"+page) {
		switch {
		case block.Language == "sh" || commandLine.MatchString(block.Code):
			r.pending = append(r.pending, block)
		case block.Name == "serve.yaml":
			// A page shows only the keys that it adds to the server's file.
			r.save(block.Name, "domain: localhost\ntls: proxy\n"+block.Code)
			r.run("barrage config check --for serve --skip-files -f serve.yaml")
		case block.Name != "":
			r.save(block.Name, block.Code)
		}
	}

	t.Cleanup(func() {
		if t.Failed() || t.Skipped() {
			return
		}
		for _, block := range r.pending {
			t.Errorf("%s: these commands under %q were not run:\n%s", page, block.Heading, block.Code)
		}
	})
	return r
}

// useDev starts "barrage dev", and exports the variables that it prints.
func (r *guideReader) useDev() *dev {
	r.t.Helper()

	d := startDev(r.t)
	r.useServer(
		"BARRAGE_CORE_SERVER="+d.operator.Server,
		"BARRAGE_OPERATOR_TLS="+d.operator.Dir,
		"TOKEN="+d.backEndToken(r.t),
	)
	r.replace("127.0.0.1:8080", d.pages[0])
	return d
}

// useServe starts "barrage serve" without TLS, and returns its endpoint. Later commands run as on its machine.
func (r *guideReader) useServe(flags ...string) string {
	t := r.t
	t.Helper()

	dataDir := filepath.Join(t.TempDir(), "data")
	publicAddress := rig.FreeAddress(t)
	opsAddress := rig.FreeAddress(t)
	args := slices.Concat([]string{
		"serve", "--domain", "localhost", "--tls", "proxy", "--data", dataDir,
		"--listen-http", publicAddress, "--ops-listen", opsAddress,
		"--core-listen", rig.FreeAddress(t), "--console-listen", rig.FreeAddress(t),
	}, flags)

	server := rig.NewProcess(t, "serve", rig.Binary(t), opsAddress, args...)
	rig.Launch(t, server)
	t.Cleanup(server.Kill) // quicker than a graceful shutdown

	r.useServer("BARRAGE_DATA=" + dataDir)
	r.replace("https://chat.example.com", "http://"+publicAddress)
	r.replace("/var/lib/barrage", dataDir)
	return "ws://" + publicAddress + "/v1/ws"
}

// useServer opens a new terminal with these variables.
func (r *guideReader) useServer(env ...string) {
	r.save(".exports", "")
	r.serverEnv = env
}

// replace sets the value of a placeholder in all later commands.
func (r *guideReader) replace(placeholder, value string) {
	// Of two pairs for one placeholder, a strings.Replacer uses the first.
	r.replacements = slices.Insert(r.replacements, 0, placeholder, value)
}

func (r *guideReader) save(name, text string) {
	r.t.Helper()
	succeed(r.t, os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o600))
}

// follow runs the next block of commands under a heading, and returns its output.
func (r *guideReader) follow(heading string) string {
	r.t.Helper()
	return r.run(r.take(heading))
}

// start runs the next block under a heading until the test ends. The block must be a single command.
func (r *guideReader) start(heading string) *rig.Process {
	r.t.Helper()

	shell := r.shell()
	process := rig.NewProcess(r.t, "command", shell.Program, "", r.shellArgs("exec "+r.take(heading))...)
	process.Env = shell.Env
	process.Start(r.t)
	return process
}

// take returns the next block of commands under a heading, which the caller must run.
func (r *guideReader) take(heading string) string {
	r.t.Helper()

	i := slices.IndexFunc(r.pending, func(block guide.Block) bool { return block.Heading == heading })
	if i < 0 {
		r.t.Fatalf("the page has no more commands under %q", heading)
	}

	code := r.pending[i].Code
	r.pending = slices.Delete(r.pending, i, i+1)
	return code
}

// run runs a script, which must succeed, and returns its output.
func (r *guideReader) run(script string) string {
	r.t.Helper()

	output, err := r.shell().TryLocal(r.t, r.shellArgs(script)...)
	if err != nil {
		r.t.Fatalf("%s\n%v\n%s", script, err, output)
	}
	return output
}

func (r *guideReader) shell() rig.CLI {
	env := []string{
		"PATH=" + r.dir + ":" + os.Getenv("PATH"),
		"CURL_HOME=" + r.dir,
		"BARRAGE_CONTEXTS_FILE=" + filepath.Join(r.dir, ".contexts"),
	}
	return rig.CLI{Program: need.Program(r.t, "bash"), Env: slices.Concat(env, r.serverEnv)}
}

func (r *guideReader) shellArgs(script string) []string {
	r.t.Helper()

	script = strings.NewReplacer(r.replacements...).Replace(script)
	if address := sampleAddress.FindString(script); address != "" {
		r.t.Fatalf("replace %q with an address of the test in:\n%s", address, script)
	}

	lines := []string{`cd "$0"`, "source ./.exports", script, `export -p > "$0/.exports"`}
	return []string{"-euo", "pipefail", "-c", strings.Join(lines, "\n"), r.dir}
}
