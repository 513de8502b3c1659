package upstream

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// fetchTimeout bounds one attempt to fetch a bundle from one node. It is enough for the
// largest bundle on a slow connection between regions.
const fetchTimeout = 30 * time.Second

// Report stores which filter rules this edge has in force or has refused, and sends that
// to core immediately.
func (c *Client) Report(filters []*rpc.FilterReport) {
	c.filters.Store(&filters)
	c.sendHello()
}

// reports returns the reports from the last call of Report.
func (c *Client) reports() []*rpc.FilterReport {
	if p := c.filters.Load(); p != nil {
		return *p
	}
	return nil
}

// errDamaged means that a node sent a bundle other than the requested one.
var errDamaged = errors.New("the received data is not the requested bundle")

// FetchFilter fetches the bundle with this SHA-256 and size from the current core node.
// If that node does not have it yet, it tries the others.
func (c *Client) FetchFilter(ctx context.Context, digest []byte, size int) ([]byte, error) {
	l := c.acquireLink()
	if l == nil {
		return nil, unavailable()
	}
	defer l.conn.release()

	data, err := fetchFilter(ctx, l.core, digest, size)
	if err == nil {
		return data, nil
	}

	firstErr := fmt.Errorf("fetch filter rules from core node %s: %w", l.node, err)
	if !mayBeElsewhere(err) {
		return nil, firstErr
	}

	for _, address := range c.nodes() {
		if address == l.node {
			continue
		}
		if data, err := c.fetchFrom(ctx, address, digest, size); err == nil {
			return data, nil
		}
	}
	return nil, firstErr
}

// mayBeElsewhere reports whether another node may have the bundle.
func mayBeElsewhere(err error) bool {
	code := status.Code(err)
	return errors.Is(err, errDamaged) || code == codes.NotFound || code == codes.DataLoss
}

func (c *Client) fetchFrom(ctx context.Context, address string, digest []byte, size int) ([]byte, error) {
	conn, err := c.connect(address)
	if err != nil {
		return nil, err
	}
	defer conn.release()
	return fetchFilter(ctx, rpc.NewCoreClient(conn), digest, size)
}

func fetchFilter(ctx context.Context, core rpc.CoreClient, digest []byte, size int) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	stream, err := core.FetchFilter(ctx, &rpc.FetchFilterRequest{Digest: digest})
	if err != nil {
		return nil, err
	}

	var data []byte
	for {
		chunk, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		if len(data)+len(chunk.GetData()) > size {
			return nil, fmt.Errorf("%w: it has more than %d bytes", errDamaged, size)
		}
		data = append(data, chunk.GetData()...)
	}

	if sum := sha256.Sum256(data); !bytes.Equal(sum[:], digest) {
		return nil, fmt.Errorf("%w: wrong checksum", errDamaged)
	}
	return data, nil
}
