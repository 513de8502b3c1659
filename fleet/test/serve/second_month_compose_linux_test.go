package serve

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestSecondMonthWithCompose(t *testing.T) {
	need.Tier(t, need.Hosts)
	need.Program(t, "weed")
	m := &month{t: t, manual: newManual(t)}
	if !enterWithImage(t) {
		return
	}

	domains := []string{"chat.local", "chat2.local", "chat3.local"} // Caddy signs the certificates of such names itself
	network := startLAN(t, domains...)
	m.manual.startBucket(t)
	for i, domain := range domains {
		s := &composeService{podmanHost: startPodman(t, network, domain), manual: m.manual, lastRelease: true, volume: "chat_barrage"}
		s.addImage(t, "docker.io/library/caddy:2", "caddy", "ENV XDG_DATA_HOME=/data")
		s.run(t, "podman create --name old barrage:1.2.3; podman cp "+m.manual.release+" old:/barrage; podman commit -q old barrage:old; podman rm old")
		m.machines[i] = s
	}
	m.run()
}

// A composeService is a machine with the Compose file.
type composeService struct {
	*podmanHost
	manual      *manual
	lastRelease bool
	volume      string
}

func (s *composeService) host() *vm { return s.vm }

func (s *composeService) barrage(command string) string {
	return "docker compose exec barrage /" + command
}

func (s *composeService) step(t *testing.T, name string) string {
	return s.manual.runbook.Named(t, name+"-compose")
}

// writeFiles does what an operator does in an editor. variable is a further line of serve.env.
func (s *composeService) writeFiles(t *testing.T, variable string) {
	image := "barrage:1.2.3"
	if s.lastRelease {
		image = "barrage:old"
	}

	edits := strings.NewReplacer("chat.example.com", s.domain, "name: chat_barrage", "name: "+s.volume)
	for name, text := range map[string]string{
		"compose.yaml": edits.Replace(s.manual.example(t, "compose/compose.yaml", s.lastRelease)),
		"serve.yaml":   strings.ReplaceAll(s.manual.blocks.Named(t, "serve.yaml"), "chat.example.com", "chat.local"),
		"serve.env":    s.manual.variables + "BARRAGE_DOMAIN=" + s.domain + "\n" + variable + "\n",
		".env":         "BARRAGE_IMAGE=" + image + "\n",
	} {
		succeed(t, os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o644))
	}
}

// up starts the server with a variable, which it deletes once the server is ready.
func (s *composeService) up(t *testing.T, variable string) {
	s.writeFiles(t, variable)
	s.run(t, s.manual.says(t, "docker compose up -d"))
	s.await(t, "docker compose logs barrage", "msg=ready")
	s.writeFiles(t, "")
}

func (s *composeService) found(t *testing.T) { s.up(t, "") }

func (s *composeService) join(t *testing.T, token string) {
	s.up(t, strings.Replace(s.manual.says(t, "BARRAGE_JOIN=TOKEN"), "TOKEN", token, 1))
}

func (s *composeService) install(t *testing.T, lastRelease bool) {
	s.lastRelease = lastRelease
	s.up(t, "")
}

func (s *composeService) saveKeys(t *testing.T) string {
	s.run(t, "rm -rf keys; "+s.manual.says(t, "docker compose cp barrage:/data/keys ."))
	return "keys"
}

func (s *composeService) stop(t *testing.T) { s.run(t, s.manual.says(t, "docker compose down")) }

func (s *composeService) wipe(t *testing.T) {
	s.volume += "_new"
	s.writeFiles(t, "")
}

func (s *composeService) startAgain(t *testing.T) string {
	s.run(t, s.manual.says(t, "docker compose up -d"))
	return "docker compose logs barrage"
}

func (s *composeService) restore(t *testing.T) {
	for _, command := range []string{"docker compose create barrage", "docker compose cp keys barrage:/data/", "docker compose run --rm --user 0 barrage serve init"} {
		s.run(t, s.manual.says(t, command))
	}
	s.up(t, s.manual.says(t, "BARRAGE_RESTORE=s3://example-backups/chat/"))
}
