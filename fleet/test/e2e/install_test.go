package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// TestLongInstallFromAClone follows the README, and the lines for the Go SDK.
func TestLongInstallFromAClone(t *testing.T) {
	need.Tier(t, need.Long)
	p := newReaderProject(t)
	p.sh(p.block("README.md", "clone"))
	reader := p.hello()

	p.save("docs/guide/go.md", "main.go")
	p.sh(p.block("docs/guide/go.md", "go"))
	p.awaitOutput(reader, "hello from Go (sent)")
}

// TestLongInstallFromARelease follows docs/guide/install.md with nothing but the files of a release.
func TestLongInstallFromARelease(t *testing.T) {
	need.Tier(t, need.Long)
	need.Program(t, "shasum")
	p := newReaderProject(t)
	p.sh(`git clone "$URL" barrage
		make -C barrage release VERSION=1.2.3 PLATFORMS=` + runtime.GOOS + "/" + runtime.GOARCH + `
		mv barrage/bin/release/* .
		rm -rf barrage`)
	p.sh(p.block("docs/guide/install.md", "verify"))
	p.sh(p.block("docs/guide/install.md", "release"))
	for _, command := range []string{"barrage version", "npm list @barrage-im/client"} {
		if output := p.sh(command); !strings.Contains(output, "1.2.3") {
			t.Errorf("%s does not show the version of the release: %s", command, output)
		}
	}
	p.hello()
}

// A readerProject is an empty folder outside the checkout, in which a reader of the pages
// types their lines.
type readerProject struct {
	t     *testing.T
	dir   string
	web   string            // address of the dev server, once it runs
	env   []string          // added to that of the test
	names *strings.Replacer // what the pages say → what is used here
}

func newReaderProject(t *testing.T) *readerProject {
	t.Helper()
	for _, program := range []string{"git", "make", "node", "npm"} {
		need.Program(t, program)
	}
	checkout, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	home := filepath.Join(t.TempDir(), "a reader")
	prefix, repository := filepath.Join(home, "prefix"), filepath.Join(home, "barrage.git")
	p := &readerProject{
		t: t, dir: filepath.Join(home, "hello"),
		env: []string{
			"URL=file://" + repository, "PREFIX=" + prefix, "PATH=" + filepath.Join(prefix, "bin") + ":" + os.Getenv("PATH"),
			"MAKEFLAGS=", "npm_config_audit=false", "npm_config_prefer_offline=true",
		},
		names: strings.NewReplacer(
			" URL ", ` "$URL" `, "~/.local", `"$PREFIX"`,
			"linux_amd64", runtime.GOOS+"_"+runtime.GOARCH, "barrage dev", "barrage dev --http 127.0.0.1:0 --tcp 127.0.0.1:0",
		),
	}
	if err := os.MkdirAll(p.dir, 0o755); err != nil {
		t.Fatal(err)
	}
	// The reader's repository has one commit: the checkout as it is now, without ignored
	// files. The checkout itself need not be a repository.
	p.sh(`export GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_NOSYSTEM=1 GIT_DIR="$1"
		git init --quiet --bare
		cd "$2"
		git --work-tree=. add --all
		git --work-tree=. -c user.name=Test -c user.email=test@example.com commit --quiet --message "the working tree"`, repository, checkout)
	return p
}

// block returns the named code block of a page, with this test's folders and ports.
func (p *readerProject) block(page, name string) string {
	p.t.Helper()
	return strings.ReplaceAll(p.names.Replace(guideFile(p.t, "../"+page, name)), "localhost:8080", p.web)
}

func (p *readerProject) save(page, name string) {
	p.t.Helper()
	if err := os.WriteFile(filepath.Join(p.dir, name), []byte(p.block(page, name)), 0o600); err != nil {
		p.t.Fatal(err)
	}
}

// sh runs lines in the project's folder, and returns their output. Each must succeed.
func (p *readerProject) sh(lines string, args ...string) string {
	p.t.Helper()
	// Without the replacement, the shell would ignore a failure on the left of &&.
	cmd := exec.CommandContext(p.t.Context(), "sh", append([]string{"-ec", strings.ReplaceAll(lines, " && ", "\n"), "sh"}, args...)...)
	cmd.Dir = p.dir
	cmd.Env = append(cmd.Environ(), p.env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		p.t.Fatalf("%s\n%v\n%s", lines, err, out)
	}
	return strings.TrimSpace(string(out))
}

// terminal starts a line that runs until the test ends.
func (p *readerProject) terminal(name, line string) *rig.Process {
	p.t.Helper()
	running := rig.NewProcess(p.t, name, "sh", "", "-ec", `cd "$1"; exec `+line, "sh", p.dir)
	running.Env = p.env
	running.Start(p.t)
	return running
}

func (p *readerProject) awaitOutput(of *rig.Process, text string) {
	p.t.Helper()
	for deadline := time.Now().Add(rig.Timeout); !strings.Contains(of.Output(p.t), text); time.Sleep(20 * time.Millisecond) { // real processes, real time
		if !of.Running() || time.Now().After(deadline) {
			p.t.Fatalf("%s has not printed %q", of.Name, text)
		}
	}
}

// hello starts the server and the script of the README. It returns the script once that
// has published its message, and has received one from another client.
func (p *readerProject) hello() *rig.Process {
	p.t.Helper()
	p.sh(`test "$(command -v barrage)" = "$PREFIX/bin/barrage"`)
	lines := strings.Split(strings.TrimSpace(p.block("README.md", "start")), "\n")
	if len(lines) != 2 {
		p.t.Fatalf("want one line for the server and one for the script: %q", lines)
	}
	server := p.terminal("server", lines[0])
	p.awaitOutput(server, "Ctrl-C")
	page := devPage.FindStringSubmatch(server.Output(p.t))
	if page == nil {
		p.t.Fatal("the server has printed no address")
	}
	p.web = page[1]
	p.save("README.md", "hello.mjs")
	script := p.terminal("script", lines[1])
	p.awaitOutput(script, "hello (sent)")
	p.sh("echo welcome | barrage chat --server ws://" + p.web + "/v1/ws lobby")
	p.awaitOutput(script, "welcome (sent)")
	return script
}
