package location

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
)

const bucketScheme = "s3://"

// IsBucket reports whether a target or a source is in an S3 bucket.
func IsBucket(name string) bool { return strings.HasPrefix(name, bucketScheme) }

// A bucketPath is a prefix in a bucket, or one backup there.
type bucketPath struct {
	bucket string
	key    string // a prefix is empty, or ends in a slash
}

// parseBucket takes the key literally, as other S3 tools do. Its errors do not repeat the name, which may have a secret.
func parseBucket(name string) (p bucketPath, _ error) {
	p.bucket, p.key, _ = strings.Cut(strings.TrimPrefix(name, bucketScheme), "/")
	if !IsBucket(name) || strings.Contains(name, "?") || strings.Contains(p.bucket, ":") || s3utils.CheckValidBucketName(p.bucket) != nil {
		return p, errors.New("want s3://BUCKET/PREFIX/ with a valid bucket name; the endpoint, the region and the keys are set separately")
	}

	if p.key != "" && !p.isObject() {
		p.key = strings.TrimSuffix(p.key, "/") + "/"
	}
	if key := "/" + p.key; strings.Contains(key, "//") || strings.Contains(key, "/./") || strings.Contains(key, "/../") {
		return p, errors.New(`the prefix has an empty segment, "." or "..", which servers treat differently: remove it`)
	}
	return p, nil
}

func (p bucketPath) isObject() bool { return strings.HasSuffix(p.key, ".backup") }

func (p bucketPath) url(key string) string { return bucketScheme + p.bucket + "/" + key }

// CheckBucket returns an error unless name is a bucket and a prefix that backups can go to. It sends no request.
func CheckBucket(name string) error {
	p, err := parseBucket(name)
	switch {
	case err != nil:
		return err
	case p.isObject():
		return errors.New("backups in a bucket are named automatically, so that none replaces another: use s3://BUCKET/PREFIX/")
	case strings.Contains(p.key, ","):
		return errors.New("the prefix has a comma, which separates the sources of a restore: choose another prefix")
	}
	return nil
}

// list returns the backups directly under the prefix.
func (b *bucketClient) list(ctx context.Context, progress func()) (catalog, error) {
	all := catalog{}
	for object := range b.s3.ListObjectsIter(ctx, b.bucket, minio.ListObjectsOptions{Prefix: b.key}) {
		if object.Err != nil {
			return nil, b.explain("list", b.key, object.Err)
		}
		progress()
		all.add(strings.TrimPrefix(object.Key, b.key), object.Key)
	}
	return all, context.Cause(ctx) // a cancelled listing just ends
}

func (t Target) storeInBucket(ctx context.Context, h backup.Header, write func(io.Writer) error) (string, error) {
	b, err := openBucket(t.Name, t.Network)
	if err != nil {
		return "", err
	}
	defer b.close()

	// Listing comes first, so that two concurrent runs cannot remove each other's backups.
	var earlier catalog
	if t.Keep > 0 {
		earlier, err = b.list(ctx, t.Progress) // a backup is worth taking even if this fails
	}

	key := b.key + fileName(h)
	if err := b.upload(ctx, key, write, t.Progress); err != nil {
		return "", err
	}

	t.warn(earlier.warnings(h, key, t.Keep))
	for _, old := range earlier.expired(h, key, t.Keep) {
		t.Progress()
		if err = b.explain("delete", old, b.s3.RemoveObject(ctx, b.bucket, old, minio.RemoveObjectOptions{})); err != nil {
			break
		}
	}
	return b.url(key), notRemoved(b.url(key), err)
}

// findInBucket downloads one backup, or the newest of each series under a prefix.
func findInBucket(ctx context.Context, name, scratch string, network *outbound.Network) (files []File, _ error) {
	b, err := openBucket(name, network)
	if err != nil {
		return nil, err
	}
	defer b.close()

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(downloadStall, func() { cancel(errStalled) })
	defer stall.Stop()
	progress := func() { stall.Reset(downloadStall) }

	keys := []string{b.key}
	if !b.isObject() {
		all, err := b.list(ctx, progress)
		if err != nil {
			return nil, err
		}
		keys = all.newest()
		if len(keys) == 0 {
			return nil, fmt.Errorf("%s has no backups with the names that barrage gives them: check the prefix, or name an object that ends in .backup", b.url(b.key))
		}
	}

	dir, err := os.MkdirTemp(scratch, "bucket")
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		file := File{Name: b.url(key), Listed: !b.isObject(), path: filepath.Join(dir, path.Base(key))}
		if err := b.download(ctx, key, file.path, progress); err != nil {
			return nil, b.explain("download", key, err)
		}
		files = append(files, file)
	}
	return files, nil
}

func (b *bucketClient) download(ctx context.Context, key, to string, progress func()) error {
	body, _, _, err := b.s3.GetObject(ctx, b.bucket, key, minio.GetObjectOptions{})
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	f, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, progressReader{body, progress})
	return errors.Join(err, f.Close())
}
