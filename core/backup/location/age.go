package location

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/barrage-im/barrage/core/backup"
)

const (
	ageMagic = "age-encryption.org/"
	// ageChunk is the size of the parts that age authenticates.
	ageChunk = 64 << 10
)

var errEncrypted = errors.New("this backup is encrypted: name the file with its secret key in --identity (barrage serve: --restore-identity)")

// Recipients are the public keys that a backup is encrypted to. Without any, it is not encrypted.
type Recipients []age.Recipient

// ParseRecipients reads public keys. Its error does not repeat them, because one may be a secret key.
func ParseRecipients(keys []string) (all Recipients, _ error) {
	for i, key := range keys {
		parsed, err := age.ParseRecipients(strings.NewReader(key)) //nolint:staticcheck // its successor refuses the X25519 keys that operators have
		if err != nil {
			return nil, fmt.Errorf("key %d is not a public key of age: it begins with age1, and \"age-keygen -y KEYFILE\" prints it", i+1)
		}
		all = append(all, parsed...)
	}
	return all, nil
}

// encrypting wraps write so that its output is encrypted. Without recipients, it returns write unchanged.
func (r Recipients) encrypting(write func(io.Writer) error) func(io.Writer) error {
	if len(r) == 0 {
		return write
	}
	return func(to io.Writer) error {
		w, err := age.Encrypt(to, r...)
		if err != nil {
			return err
		}
		if err := write(w); err != nil {
			return err
		}
		return w.Close()
	}
}

// checkEncryption refuses a readable backup if the one before it is encrypted, because the job has then probably lost its
// key by mistake. Only the newest backup counts, so an operator has to confirm the end of encryption only once.
func (t Target) checkEncryption(ctx context.Context, l *Listing, h backup.Header) error {
	if len(t.Recipients) > 0 || t.Unencrypted {
		return nil
	}

	// A restored cluster has no backups of its own at first, and continues those of its latest ancestor.
	var earlier []Entry
	for _, cluster := range slices.Backward(append(slices.Clone(h.RenewedFrom), h.Cluster)) {
		earlier = append(earlier, l.Backups(cluster)...)
	}
	if len(earlier) == 0 {
		return nil
	}

	// A backup that cannot be downloaded proves nothing. Credentials may allow only writing.
	err := l.Peek(ctx, earlier[0].Name, nil, func(io.Reader) error { return nil })
	t.Progress()
	if !errors.Is(err, errEncrypted) {
		return nil
	}
	return fmt.Errorf("nothing was stored: %s is encrypted, and this backup would be readable. Set the public key with --encrypt-to or backup.encrypt_to. "+
		"To stop encrypting, use another location, or store one backup here with barrage core backup --unencrypted", l.Path(earlier[0].Name))
}

// Identities are the secret keys with which backups are decrypted.
type Identities []age.Identity

// ParseIdentities reads the text of a file of age-keygen.
func ParseIdentities(text string) (Identities, error) {
	all, err := age.ParseIdentities(strings.NewReader(text))
	if err != nil {
		return nil, errors.New("this is not a file of age-keygen, with lines that begin with AGE-SECRET-KEY-; with other keys, use: age --decrypt")
	}
	return all, nil
}

func (ids Identities) decryptIfNeeded(file io.Reader) (io.Reader, error) {
	from := bufio.NewReaderSize(file, ageChunk)
	if !begins(from, ageMagic) {
		return from, nil
	}

	if len(ids) == 0 {
		return nil, errEncrypted
	}
	r, err := age.Decrypt(from, ids...)
	if _, none := errors.AsType[*age.NoIdentityMatchError](err); none {
		return nil, errors.New("no key in --identity fits: this backup was encrypted to other keys, or its encryption header is damaged")
	}
	if err != nil {
		return nil, fmt.Errorf("the encryption header is damaged: %w", err)
	}
	return &decrypted{from: r}, nil
}

// decrypted reads the output of age, and turns an error into a backup.Damage with the range of bytes that is affected.
type decrypted struct {
	from  io.Reader
	count int64
}

func (d *decrypted) Read(p []byte) (int, error) {
	n, err := d.from.Read(p)
	d.count += int64(n)
	if err != nil && !errors.Is(err, io.EOF) {
		err = &backup.Damage{From: d.count, To: d.count + ageChunk - 1, What: "the encrypted backup is damaged or incomplete: " + err.Error()}
	}
	return n, err
}
