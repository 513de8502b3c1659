// Package s3test runs SeaweedFS on loopback, as a real S3 server for tests.
package s3test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// The server's bucket and keys.
const (
	Bucket    = "example-backups"
	AccessKey = "test-access-key"
	SecretKey = "test-secret-key"
	region    = "us-east-1"
)

// A Server has one bucket, which is empty at first.
type Server struct {
	URL    string
	Client *minio.Client
	// Env leads a process to this server, and away from the machine's own credentials and endpoints.
	Env []string
}

// Start starts a server that ends with the test. It skips the test if SeaweedFS is not installed.
// SeaweedFS delays all writes but the first until it has run for 15 s, so tests should share a server.
func Start(t *testing.T) *Server {
	t.Helper()
	program, dir := need.Program(t, "weed"), t.TempDir()
	ports, address := portFlags(t)
	cmd := exec.CommandContext(t.Context(), program, append([]string{
		"-logtostderr", "server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none",
		"-master.volumeSizeLimitMB=256", "-volume.max=32", "-volume.minFreeSpace=0", "-filer.localSocket=filer.sock",
		"-s3", "-s3.port.iceberg=0", "-s3.localSocket=s3.sock",
	}, ports...)...)

	keys := []string{"AWS_ACCESS_KEY_ID=" + AccessKey, "AWS_SECRET_ACCESS_KEY=" + SecretKey, "AWS_EC2_METADATA_DISABLED=true"}
	var log strings.Builder
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append([]string{"HOME=" + dir, "WEED_MASTER_VOLUME_GROWTH_COPY_1=1"}, keys...), &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		err := cmd.Wait()
		if t.Failed() {
			t.Logf("SeaweedFS: %v\n%s", err, log.String()[max(0, log.Len()-2000):])
		}
	})

	client, err := minio.New(address, &minio.Options{Creds: credentials.NewStaticV4(AccessKey, SecretKey, ""), Region: region, MaxRetries: 1})
	if err != nil {
		t.Fatal(err)
	}
	await.Success(t, "SeaweedFS to create a bucket", func() error { return client.MakeBucket(t.Context(), Bucket, minio.MakeBucketOptions{}) })

	s := &Server{URL: "http://" + address, Client: client}
	// Override every inherited AWS variable with an empty value.
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			s.Env = append(s.Env, name+"=")
		}
	}
	missing := filepath.Join(dir, "missing")
	s.Env = append(s.Env, "AWS_ENDPOINT_URL="+s.URL, "AWS_REGION="+region, "AWS_SHARED_CREDENTIALS_FILE="+missing, "AWS_CONFIG_FILE="+missing)
	s.Env = append(s.Env, keys...)
	return s
}

// portFlags chooses a free port for each listener.
func portFlags(t *testing.T) (flags []string, s3Address string) {
	t.Helper()
	for _, service := range []string{"master", "volume", "filer", "s3"} {
		for _, flag := range []string{"port.grpc", "port"} {
			ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer ln.Close() // only at the end, so that the ports differ
			port := ln.Addr().(*net.TCPAddr).Port
			flags = append(flags, fmt.Sprintf("-%s.%s=%d", service, flag, port))
			t.Cleanup(func() { _ = os.Remove(fmt.Sprintf("/tmp/seaweedfs-%s-grpc-%d.sock", service, port)) }) // no flag moves these
			s3Address = ln.Addr().String()                                                                    // the last listener is the one for -s3.port
		}
	}
	return flags, s3Address
}

// Keys lists all objects under a prefix.
func (s *Server) Keys(t *testing.T, prefix string) (keys []string) {
	t.Helper()
	for object := range s.Client.ListObjectsIter(t.Context(), Bucket, minio.ListObjectsOptions{Prefix: prefix, Recursive: true}) {
		if object.Err != nil {
			t.Fatal(object.Err)
		}
		keys = append(keys, object.Key)
	}
	return keys
}
