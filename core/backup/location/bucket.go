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

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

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

// The methods of directory close their connections, because a Listing has no Close.

func (b *bucketClient) path(name string) string { return b.url(b.key + name) }

func (b *bucketClient) names(ctx context.Context, progress func()) (names []string, _ error) {
	defer b.close()
	for object := range b.s3.ListObjectsIter(ctx, b.bucket, minio.ListObjectsOptions{Prefix: b.key}) {
		if object.Err != nil {
			return nil, b.explain("list", b.key, object.Err)
		}
		progress()
		names = append(names, strings.TrimPrefix(object.Key, b.key))
	}
	return names, context.Cause(ctx) // a cancelled listing just ends
}

func (b *bucketClient) open(ctx context.Context, name string) (io.ReadCloser, error) {
	body, _, _, err := b.s3.GetObject(ctx, b.bucket, b.key+name, minio.GetObjectOptions{})
	return body, b.explain("download", b.key+name, err)
}

func (b *bucketClient) fetch(ctx context.Context, name, scratch string) (string, error) {
	defer b.close()
	dir, err := os.MkdirTemp(scratch, "bucket")
	if err != nil {
		return "", err
	}

	ctx, progress, cancel := withStallTimeout(ctx)
	defer cancel()
	key := b.key + name
	to := filepath.Join(dir, path.Base(key))
	return to, b.explain("download", key, b.download(ctx, key, to, progress))
}

func (b *bucketClient) storeBackup(ctx context.Context, name string, write func(io.Writer) error, progress func()) error {
	defer b.close()
	return b.upload(ctx, b.key+name, write, progress)
}

func (b *bucketClient) storeText(ctx context.Context, name, text string) error {
	defer b.close()
	sums := checksums([]byte(text))
	options := minio.PutObjectOptions{DisableContentSha256: sums.DisableContentSha256}
	_, err := b.s3.PutObject(ctx, b.bucket, b.key+name, strings.NewReader(text), int64(len(text)), sums.Md5Base64, sums.Sha256Hex, options)
	return b.explain("upload", b.key+name, err)
}

func (b *bucketClient) remove(ctx context.Context, name string) error {
	defer b.close()
	return b.explain("delete", b.key+name, b.s3.RemoveObject(ctx, b.bucket, b.key+name, minio.RemoveObjectOptions{}))
}

// findInBucket downloads one backup, or the newest of each series under a prefix.
func findInBucket(ctx context.Context, name, scratch string, network *outbound.Network) (Found, error) {
	b, err := openBucket(name, network)
	if err != nil {
		return Found{}, err
	}

	if b.isObject() {
		path, err := b.fetch(ctx, "", scratch)
		if err != nil {
			return Found{}, err
		}
		return Found{Files: []File{{Name: b.path(""), path: path}}}, nil
	}

	listCtx, progress, cancel := withStallTimeout(ctx)
	listing := newListing(listCtx, b, progress)
	cancel()

	found, err := listing.fetchNewest(ctx, scratch)
	if err == nil && len(found.Files) == 0 {
		err = fmt.Errorf("%s has no backups with the names that barrage gives them: check the prefix, or name an object that ends in .backup", b.url(b.key))
	}
	return found, err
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
