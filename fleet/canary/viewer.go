package canary

import (
	"context"
	"errors"
	"time"

	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/cluster/experience"
)

// dialViewer connects the region's read-only client. The caller must close it.
func (c *Canary) dialViewer(ctx context.Context, region string, cfg client.Config) (*client.Client, error) {
	if c.cfg.Token != nil {
		cfg.Token = func(context.Context) (string, error) {
			return c.cfg.Token(c.cfg.Prefix+experience.CanaryMark+region+"-viewer", c.room)
		}
	}

	conn, err := client.Dial(ctx, cfg)
	if err != nil {
		return nil, err
	}

	_, err = conn.Join(ctx, c.room, client.JoinOptions{}, client.Events{OnMessages: func(list []client.Message) { c.view(region, list) }})
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// view records when a region's viewer received that region's messages.
func (c *Canary) view(region string, list []client.Message) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, m := range list {
		if from, message := c.findLocked(m); message != nil && from.region == region && message.viewed.IsZero() {
			message.viewed = time.Now()
		}
	}
}

// viewerSilence returns the longest time that the viewer waited for a message which the publisher
// had already received. Delays that affect both count as late messages instead.
func (b *regionClient) viewerSilence(since, now time.Time) (longest time.Duration) {
	for _, message := range b.messages {
		if message.sent.Before(since) || message.localDelay == 0 {
			continue
		}

		until := message.viewed
		if until.IsZero() {
			until = now
		}
		longest = max(longest, until.Sub(message.sent)-message.localDelay)
	}
	return longest
}
