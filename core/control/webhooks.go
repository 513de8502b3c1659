package control

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// MaxRegionChanges bounds the changes of regions that wait for a shard to copy them. It usually does so at once. If more
// changes happen while it has no leader, webhooks get events.lost.
const MaxRegionChanges = 64

func findWebhook(hooks []*rpc.Webhook, name string) (int, bool) {
	return slices.BinarySearchFunc(hooks, name, func(w *rpc.Webhook, n string) int { return cmp.Compare(w.Name, n) })
}

// putWebhook adds a webhook, or replaces the one of that name.
func (c *Control) putWebhook(actor string, w *rpc.Webhook, res *rpc.ControlResult) *protocol.Error {
	if err := rpc.WebhookFeature(w).Require(c.Level()); err != nil {
		return err
	}
	if err := rpc.CheckWebhook(w); err != nil {
		return protocol.Errorf(protocol.BadArgument, "%v", err)
	}

	// Off is the reason why the webhook is switched off. From LevelWebhookPause on, such a webhook is only paused: its
	// events are kept.
	w.Paused = w.Off != "" && c.Level() >= rpc.LevelWebhookPause

	// The webhook may have been removed because its key had leaked.
	w.Key = max(w.Key, c.retiredKeys.lowestUnused(w.Name))
	res.WebhookKey = w.Key

	hooks := slices.Clone(c.hooks.Webhooks) // State shares the old ones
	i, ok := findWebhook(hooks, w.Name)
	switch {
	case !ok && len(hooks) >= rpc.MaxWebhooks:
		return protocol.Errorf(protocol.Overloaded, "there are already %d webhooks, which is the limit: remove one", rpc.MaxWebhooks)
	case ok && proto.Equal(hooks[i], w):
		return nil
	case ok:
		hooks[i] = w
	default:
		hooks = slices.Insert(hooks, i, w)
	}

	c.setWebhooks(hooks, c.hooks.RegionChanges)
	c.record(actor, "put_webhook", describeWebhook(w))
	return nil
}

func (c *Control) removeWebhook(actor, name string) *protocol.Error {
	if err := rpc.FeatureWebhooks.Require(c.Level()); err != nil {
		return err
	}
	i, ok := findWebhook(c.hooks.Webhooks, name)
	if !ok {
		return protocol.Errorf(protocol.NotFound, "unknown webhook %.80q", name)
	}
	c.retiredKeys.add(c, c.hooks.Webhooks[i])
	c.setWebhooks(slices.Delete(slices.Clone(c.hooks.Webhooks), i, i+1), c.hooks.RegionChanges)
	c.record(actor, "remove_webhook", name)
	return nil
}

// noteRegionChange records the new state of a region, if a webhook subscribes to it. Control has no queues of events: a
// room shard copies the changes with the webhooks, and turns them into events.
func (c *Control) noteRegionChange(r *rpc.Region, previous string) {
	if !slices.ContainsFunc(c.hooks.Webhooks, func(w *rpc.Webhook) bool { return w.KeepsEvents() && w.WantsEvent(rpc.EventRegionChanged) }) {
		return
	}

	change := &rpc.RegionChange{Number: 1, TimeMs: r.SinceMs, Region: r.Name, State: r.State, Previous: previous, Reason: r.Reason}
	changes := c.hooks.RegionChanges
	if n := len(changes); n > 0 {
		change.Number = changes[n-1].Number + 1
	}
	changes = slices.Clone(changes[max(0, len(changes)+1-MaxRegionChanges):]) // State shares the old ones
	c.setWebhooks(c.hooks.Webhooks, append(changes, change))
}

// regionShard returns the shard that has the events of regions. If possible, it is one that survives the loss of a region,
// so that it can report that loss. A placement may have no shard.
func (c *Control) regionShard() uint32 {
	used := slices.DeleteFunc(slices.Clone(c.init.Placements), func(p *rpc.Placement) bool { return len(p.Shards) == 0 })
	i := slices.IndexFunc(used, func(p *rpc.Placement) bool { return p.Survive == "region" })
	return used[max(i, 0)].Shards[0]
}

func (c *Control) setWebhooks(hooks []*rpc.Webhook, changes []*rpc.RegionChange) {
	c.hooks = &rpc.Webhooks{Version: c.hooks.Version + 1, Webhooks: hooks, RegionChanges: changes}
	if len(changes) > 0 {
		c.hooks.RegionShard = c.regionShard()
	}
	c.putMessage([]byte{keyWebhooks}, c.hooks)
}

// describeWebhook returns the text for the audit log. It leaves out the path of the URL, which may contain a secret.
func describeWebhook(w *rpc.Webhook) string {
	out := w.Name + " to " + w.Origin()
	if w.Off != "" {
		out += ", off: " + w.Off
	}
	if w.Key != 0 {
		out += fmt.Sprintf(", key %d", w.Key)
	}
	if w.EventBytes() != rpc.DefaultEventBytes {
		out += fmt.Sprintf(", keeps %d bytes", w.KeepBytes)
	}
	if w.MaxBodyBytes != 0 {
		out += fmt.Sprintf(", bodies up to %d bytes", w.MaxBodyBytes)
	}
	for _, h := range w.Headers {
		out += ", header " + h.Name
	}
	if w.ReplayMs != 0 {
		out += fmt.Sprintf(", replay for %d s", w.ReplayMs/1000)
	}
	if len(w.Events) > 0 {
		out += ", events " + strings.Join(w.Events, " ")
	}
	if len(w.Rooms) > 0 {
		out += ", rooms " + strings.Join(w.Rooms, " ")
	}
	return out
}
