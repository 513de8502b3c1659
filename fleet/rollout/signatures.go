package rollout

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// ErrUnsigned means that a new commit would approve unsigned changes below it.
var ErrUnsigned = errors.New("the branch contains unsigned changes, and a signed commit on top would approve them")

// maxUnsigned is how many unsigned commits are searched for a signed one.
const maxUnsigned = 100

// RequireSignatures makes every commit check first whether the changes below it are
// signed. Flux verifies only the newest commit. Its signature therefore approves
// everything below it, even changes that were pushed by a user who may not sign.
//
// signers is a file of public SSH keys, one on each line, such as a .pub file. After
// the newest commit that one of these keys has signed, only the description may have
// changed, and only if minor allows the change.
func (r *Repo) RequireSignatures(signers string, minor func(before, after []byte) bool) error {
	keys, err := os.ReadFile(signers)
	if err != nil {
		return err
	}
	var allowed bytes.Buffer
	for i, line := range strings.Split(string(keys), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		if kind, _, _ := strings.Cut(line, " "); !strings.HasPrefix(kind, "ssh-") && !strings.HasPrefix(kind, "ecdsa-") && !strings.HasPrefix(kind, "sk-") {
			return fmt.Errorf("%s:%d: this is not a public SSH key; want a line such as: ssh-ed25519 AAAA… name", signers, i+1)
		}
		fmt.Fprintf(&allowed, "* namespaces=\"git\" %s\n", line)
	}
	if allowed.Len() == 0 {
		return fmt.Errorf("%s has no public SSH key", signers)
	}
	r.signers, r.minor = filepath.Join(r.dir, ".git", "barrage-signers"), minor
	return os.WriteFile(r.signers, allowed.Bytes(), 0o600)
}

// checkSignatures returns ErrUnsigned if a new commit would approve unsigned changes.
func (r *Repo) checkSignatures(ctx context.Context) error {
	if r.signers == "" {
		return nil
	}
	var good string
	for n := 0; good == ""; n++ {
		// Signatures of other kinds are made with keys that are not in the file. git
		// must not look for them in the keyrings of this machine.
		out, err := r.git(ctx, "-c", "gpg.ssh.allowedSignersFile="+r.signers, "-c", "gpg.program=false", "-c", "gpg.x509.program=false",
			"log", "--first-parent", "--skip="+strconv.Itoa(n), "--max-count=1", "--format=%H %G?")
		if err != nil {
			return err
		}
		hash, state, _ := strings.Cut(out, " ")
		if hash == "" || n == maxUnsigned {
			return fmt.Errorf("%w: none of the newest %d commits is signed by a key of the signers; review them (git log), then sign one on top (git commit --allow-empty -S)", ErrUnsigned, n)
		}
		if state == "G" {
			good = hash
		}
	}
	out, err := r.git(ctx, "diff", "--name-only", "--no-renames", "-z", good, "HEAD")
	if err != nil {
		return err
	}
	for name := range strings.SplitSeq(strings.TrimRight(out, "\x00"), "\x00") {
		if name == "" || name == Description && r.minorChange(ctx, good) {
			continue
		}
		by, err := r.git(ctx, "log", "--max-count=1", "--format=%h by %an, %s", good+"..HEAD", "--", name)
		if err != nil {
			return err
		}
		return fmt.Errorf("%w: %s was changed without a signature of the signers (%s); review it (git diff %s), then revert it, or sign a commit on top (git commit --allow-empty -S)", ErrUnsigned, name, by, short(good))
	}
	return nil
}

func (r *Repo) minorChange(ctx context.Context, good string) bool {
	before, err := r.Show(ctx, good, Description)
	if err != nil {
		return false
	}
	after, err := r.Show(ctx, "HEAD", Description)
	return err == nil && r.minor(before, after)
}
