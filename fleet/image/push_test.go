package main

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/validate"
	"golang.org/x/crypto/bcrypt"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// An image that is pushed to a real registry can be pulled unchanged, by tag and by
// digest, with its lists of contents.
func TestPushAndPull(t *testing.T) {
	need.Tier(t, need.Slow)
	host := registry(t, "")
	_, digest := small(t)
	pushed, err := build(t, "--tag", "1.2.3", "--out", filepath.Join(t.TempDir(), "image"), "--image", host+"/live/barrage", "--push")
	if err != nil || pushed != digest {
		t.Fatalf("%s %v, want %s", pushed, err, digest)
	}
	repository, err := name.NewRepository(host + "/live/barrage")
	if err != nil {
		t.Fatal(err)
	}
	index, err := remote.Index(repository.Tag("1.2.3"), remote.WithContext(t.Context()))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := index.Digest(); err != nil || got.String() != digest {
		t.Errorf("the tag is %s %v, want %s", got, err, digest)
	}
	if err := validate.Index(index); err != nil { // reads every layer, and compares all digests
		t.Error(err)
	}

	lists, err := remote.Referrers(repository.Digest(digest), remote.WithContext(t.Context()), remote.WithFilter("artifactType", "application/spdx+json"))
	if err != nil {
		t.Fatal(err)
	}
	found, err := lists.IndexManifest()
	if err != nil || len(found.Manifests) != 2 {
		t.Fatalf("%+v %v", found, err)
	}
	for _, d := range found.Manifests {
		list, err := remote.Image(repository.Digest(d.Digest.String()), remote.WithContext(t.Context()))
		if err != nil {
			t.Fatal(err)
		}
		checkList(t, list)
	}
}

// A refusal is reported before anything is compiled. To log in, docker login's file
// is enough.
func TestRegistryWithPassword(t *testing.T) {
	need.Tier(t, need.Slow)
	host := registry(t, "secret")
	t.Setenv("DOCKER_CONFIG", t.TempDir())
	out := filepath.Join(t.TempDir(), "image")
	args := []string{"--tag", "1.2.3", "--platforms", "linux/amd64", "--out", out, "--image", host + "/barrage", "--push"}
	if _, err := build(t, args...); err == nil || !strings.Contains(err.Error(), "docker login "+host) {
		t.Errorf("%v", err)
	}
	if _, err := os.Stat(out); err == nil {
		t.Error("the image was built although the push was refused")
	}
	credentials := `{"auths": {"` + host + `": {"username": "ci", "password": "secret"}}}`
	if err := os.WriteFile(filepath.Join(os.Getenv("DOCKER_CONFIG"), "config.json"), []byte(credentials), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := build(t, args...); err != nil {
		t.Error(err)
	}
}

var listening = regexp.MustCompile(`listening on (127\.0\.0\.1:\d+)`)

// registry starts a registry. With a password, only user ci may use it.
func registry(t *testing.T, password string) (host string) {
	t.Helper()
	if testing.Short() {
		t.Skip("SKIPPED with -short: starts a registry")
	}
	program := need.Program(t, "docker-registry")
	dir := t.TempDir()
	config := "version: 0.1\nlog: {level: info}\nstorage: {filesystem: {rootdirectory: " + dir + "}}\nhttp: {addr: \"127.0.0.1:0\"}\n"
	if password != "" {
		hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, "users"), append([]byte("ci:"), hash...), 0o600); err != nil {
			t.Fatal(err)
		}
		config += "auth: {htpasswd: {realm: barrage, path: " + filepath.Join(dir, "users") + "}}\n"
	}
	path := filepath.Join(dir, "registry.yml")
	if err := os.WriteFile(path, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, "serve", path) //nolint:noctx // ended below, after the test's context
	log, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	output := make(chan string, 1)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for lines := bufio.NewScanner(log); lines.Scan(); {
			if m := listening.FindStringSubmatch(lines.Text()); m != nil {
				output <- m[1]
			}
		}
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-done
		_ = cmd.Wait()
	})
	select {
	case host = <-output:
	case <-done:
		t.Fatal("docker-registry ended before it listened")
	}
	return host
}
