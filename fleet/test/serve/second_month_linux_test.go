package serve

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/backup/location/s3test"
	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/guide"
)

// A service is one machine, on which systemd or Compose runs the server. Its methods take the steps of the production guide.
type service interface {
	host() *vm
	// barrage returns the shell command that runs a command of the guide on this machine.
	barrage(command string) string
	// step returns this machine's variant of a code block of the runbook replace-authority.
	step(t *testing.T, name string) string

	found(t *testing.T)
	join(t *testing.T, token string)
	// install switches to the last release or to the current program, and restarts the server.
	install(t *testing.T, lastRelease bool)
	// saveKeys replaces the operator's copy of the keys, and returns its path on the machine.
	saveKeys(t *testing.T) (dir string)
	stop(t *testing.T)
	// wipe removes the data of a stopped server.
	wipe(t *testing.T)
	// startAgain starts a stopped server, and returns a command that prints its log.
	startAgain(t *testing.T) (log string)
	// restore uses the keys that saveKeys has saved, on a wiped machine.
	restore(t *testing.T)
}

// A manual has what the machines are set up from.
type manual struct {
	text      string // of the production guide
	blocks    guide.Blocks
	runbook   guide.Blocks // of replace-authority
	release   string       // path of the last release's program
	variables string       // for serve.env
}

// newManual builds the last release. It must be called before runIsolated too, because the build may need the network.
func newManual(t *testing.T) *manual {
	release, err := rig.OldProgram{Commit: rig.LastRelease, Main: ".", Tags: "devonly"}.Build()
	succeed(t, err)
	return &manual{text: read(t, guidePage), blocks: guide.Read(t, guidePage), runbook: guide.Read(t, authorityPage), release: release}
}

// says returns a command, after checking that the guide has it.
func (m *manual) says(t *testing.T, command string) string {
	t.Helper()
	if !strings.Contains(m.text, command) {
		t.Fatalf("the guide does not have %q", command)
	}
	return command
}

// example returns a file below docs/examples.
func (m *manual) example(t *testing.T, name string, lastRelease bool) string {
	if lastRelease {
		return execute(t, "git", "show", rig.LastRelease+":docs/examples/"+name) + "\n"
	}
	return read(t, examplesDir, name)
}

// startBucket gives the machines the guide's bucket, on the bridge.
func (m *manual) startBucket(t *testing.T) {
	target, err := url.Parse(s3test.Start(t).URL)
	succeed(t, err)
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", bridgeAddress+":0")
	succeed(t, err)

	server := &http.Server{Handler: httputil.NewSingleHostReverseProxy(target), ReadHeaderTimeout: rig.Timeout}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })

	m.variables = fmt.Sprintf("AWS_ENDPOINT_URL=http://%s\nAWS_REGION=us-east-1\nAWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\nAWS_EC2_METADATA_DISABLED=true\n",
		listener.Addr(), s3test.AccessKey, s3test.SecretKey)
}

// A month takes three machines from their first day on the last release to a restore.
type month struct {
	t        *testing.T
	manual   *manual
	machines [3]service

	token    string   // of the site's back end
	messages []string // that were acknowledged
}

func (m *month) run() {
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"the first day", m.begin},
		{"an upgrade, with one rollback", m.upgrade},
		{"a key rotation", m.rotateKey},
		{"a wiped machine", m.replaceMachine},
		{"a restore", m.restore},
		{"a new CA", m.replaceCA},
		{"a new secret for webhooks", m.replaceWebhookSecret},
	} {
		m.t.Log(step.name)
		step.run()

		for _, s := range m.machines {
			m.publish(s, m.token, "200")
		}
		m.awaitHealth()
		history := m.operator("barrage room history lobby")
		for _, text := range m.messages {
			if !strings.Contains(history, text) {
				m.t.Fatalf("%q is lost:\n%s", text, history)
			}
		}
	}
}

func (m *month) begin() {
	m.machines[0].found(m.t)
	for _, s := range m.machines[1:] {
		m.add(s)
	}
	m.signToken()
}

func (m *month) upgrade() {
	m.machines[0].install(m.t, false)
	m.publish(m.machines[0], m.token, "200")
	m.machines[0].install(m.t, true)

	for _, s := range m.machines {
		m.awaitHealth()
		s.install(m.t, false)
	}
}

func (m *month) rotateKey() {
	oldToken := m.token
	m.operator(m.manual.says(m.t, "barrage serve rotate-key"))
	m.signToken()
	m.publish(m.machines[1], m.token, "200")

	m.operator(m.manual.says(m.t, "barrage serve rotate-key --finish"))
	m.publish(m.machines[2], oldToken, "401")
	m.machines[0].saveKeys(m.t)
}

func (m *month) replaceMachine() {
	lost := m.machines[2]
	lost.stop(m.t)
	lost.wipe(m.t)
	lost.host().await(m.t, lost.startAgain(m.t), "creates no cluster by itself")
	lost.stop(m.t)

	m.operator(strings.Replace(m.manual.says(m.t, "barrage serve remove NAME"), "NAME", lost.host().domain, 1))
	m.add(lost)
}

func (m *month) restore() {
	m.operator(m.manual.says(m.t, "barrage core backup"))
	m.operator(m.manual.says(m.t, "barrage drill restore"))
	for _, s := range m.machines {
		s.stop(m.t)
		s.wipe(m.t)
	}

	m.machines[0].restore(m.t)
	for _, s := range m.machines[1:] {
		m.add(s)
	}
}

func (m *month) add(s service) {
	s.join(m.t, m.operator(m.manual.says(m.t, "barrage serve invite")))
}

func (m *month) operator(command string) string {
	m.t.Helper()
	first := m.machines[0]
	return first.host().run(m.t, first.barrage(command))
}

func (m *month) signToken() { m.token = m.operator("barrage token sign --user ann --room '*=member'") }

func (m *month) awaitHealth() {
	m.t.Helper()
	first := m.machines[0]
	first.host().awaitOutput(m.t, "the cluster is healthy", "sleep 0.5; "+first.barrage("barrage status"), func(status string) bool {
		return strings.Contains(status, "no problems") && strings.Contains(status, "any one")
	})
}

// publish repeats a message on a machine, until the response has an HTTP status.
func (m *month) publish(s service, token, status string) {
	m.t.Helper()
	text := fmt.Sprintf("message-%d.", len(m.messages))
	request := fmt.Sprintf(`curl -sS --insecure --write-out ' %%{http_code}' -H 'Authorization: Bearer %s' --json '{"text":%q,"key":%[2]q}' https://%s/v1/rooms/lobby/messages`,
		token, text, s.host().domain)

	s.host().awaitOutput(m.t, "publishing gets "+status, request, func(response string) bool { return strings.HasSuffix(response, " "+status) })
	if status == "200" {
		m.messages = append(m.messages, text)
	}
}

// program returns the path of the last release, or of the current program.
func (m *manual) program(lastRelease bool) string {
	if lastRelease {
		return m.release
	}
	return os.Getenv(isolatedProgram)
}
