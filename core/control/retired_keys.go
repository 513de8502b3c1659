package control

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// MaxRetiredKeys bounds the removed webhooks whose key numbers are kept, in less than 100 KB. The oldest are dropped.
const MaxRetiredKeys = 1000

const retiredKeysKey = string(keyLater) + "w"

// retiredKeys has the name and the last key number of removed webhooks, the oldest first. Signing keys are derived from
// these two, so a webhook that is added again must continue with the next number.
type retiredKeys struct{ removed []*rpc.Webhook }

// lowestUnused returns the lowest number that is above those of removed webhooks with this name.
func (k *retiredKeys) lowestUnused(name string) uint32 {
	for _, w := range k.removed {
		if w.Name == name {
			return w.Key + 1
		}
	}
	return 0
}

func (k *retiredKeys) add(c *Control, hook *rpc.Webhook) {
	if c.Level() < rpc.LevelRetiredKeys {
		return
	}

	k.removed = slices.DeleteFunc(k.removed, func(w *rpc.Webhook) bool { return w.Name == hook.Name })
	k.removed = append(k.removed, &rpc.Webhook{Name: hook.Name, Key: hook.Key})
	if len(k.removed) > MaxRetiredKeys {
		k.removed = slices.Delete(k.removed, 0, 1)
	}
	c.putMessage([]byte(retiredKeysKey), &rpc.Webhooks{Webhooks: k.removed})
}

func (k *retiredKeys) load(content []byte) bool {
	stored := &rpc.Webhooks{}
	err := proto.Unmarshal(content, stored)
	k.removed = stored.Webhooks
	return err == nil
}
