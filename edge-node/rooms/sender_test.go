package rooms

import (
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestConnectionCannotPublishPastARefusal(t *testing.T) {
	message := func(key string) *protocol.Publish {
		return &protocol.Publish{Room: []byte(lobby), Key: []byte(key), Text: []byte("text")}
	}

	withService(t, "above the rate", func(f *fixture) {
		f.setPolicy(func(p *rpc.Policy) {
			p.UserRate = 1
			p.UserBurst = 1
		})
		sender := f.svc.NewSender(newConnection(member()))

		f.wantCode(sender.Publish(message("first"), 0), protocol.OK)
		f.wantCode(sender.Publish(message("second"), 0), protocol.RateLimited)
	})

	withService(t, "without a key", func(f *fixture) {
		sender := f.svc.NewSender(newConnection(member()))

		f.wantCode(sender.Publish(message(""), 0), protocol.BadKey)
	})
}
