package gitrepo_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// signWithPGP signs a raw commit with a new key.
func signWithPGP(t *testing.T, raw string) (signed, key string) {
	t.Helper()
	entity := must(openpgp.NewEntity("server", "", "git@example.com", &packet.Config{Algorithm: packet.PubKeyAlgoEdDSA}))
	var public, signature strings.Builder
	block := must(armor.Encode(&public, openpgp.PublicKeyType, nil))
	if err := errors.Join(entity.Serialize(block), block.Close(), openpgp.ArmoredDetachSign(&signature, entity, strings.NewReader(raw), nil)); err != nil {
		t.Fatal(err)
	}
	// GitHub ends the header with an empty line.
	return strings.Replace(raw, "\n\n", "\ngpgsig "+strings.ReplaceAll(signature.String()+"\n", "\n", "\n ")+"\n\n", 1), public.String() + "\n"
}

func TestSigners(t *testing.T) {
	need.Tier(t, need.Slow)
	bare, work := gittest.New(t)
	raw := func(key string) string {
		gittest.Write(t, work, "file", key)
		gittest.Push(t, work, "the subject", gittest.SignedBy(key)...)
		return gittest.Git(t, work, "cat-file", "commit", "HEAD") + "\n"
	}
	key, dir := gittest.Key(t), t.TempDir()
	unsigned, bySSH := raw(""), raw(key)
	byPGP, pgpKey := signWithPGP(t, unsigned)
	_, otherKey := signWithPGP(t, unsigned)
	byStranger, strangersKey := signWithPGP(t, unsigned)
	gittest.Write(t, dir, "keys", otherKey+"# ours\n"+contentOf(key+".pub")+pgpKey)
	gittest.Write(t, dir, "..data/keys", strangersKey)
	signers, clone := must(gitrepo.ReadSigners(dir)), gittest.Clone(t, bare, "")
	for commit, want := range map[string]bool{
		bySSH: true, byPGP: true, unsigned: false, byStranger: false, raw(gittest.Key(t)): false, bySSH + "changed": false, byPGP + "changed": false,
	} {
		gittest.Git(t, bare, "update-ref", "refs/heads/main", gittest.Git(t, bare, "hash-object", "-w", "-t", "commit", gittest.Write(t, work, "raw", commit)))
		if got := signers.Signed(clone, must(clone.Fetch(t.Context(), "main"))); got != want {
			t.Errorf("signed: %t\n%s", got, commit)
		}
	}
	for text, want := range map[string]string{"": "no public SSH key", "# one\n" + contentOf(key): ":2: this is not a public SSH key"} {
		if _, err := gitrepo.ReadSigners(gittest.Write(t, dir, "bad", text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
