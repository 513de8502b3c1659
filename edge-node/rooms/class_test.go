package rooms

import (
	"testing"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/overload"
)

func TestRelayedChatLeavesTheServiceRateOfOtherClasses(t *testing.T) {
	r, shop := newRates(Limits{ServiceRate: 1, ServiceBurst: 10}.withDefaults()), &auth.Claims{User: "shop"}
	for _, class := range []overload.Class{overload.Chat, overload.Site, overload.Moderation} {
		n := 0
		for n < 1000 && r.allowService(shop, class) == nil {
			n++
		}
		if n < 10 || n == 1000 {
			t.Errorf("%s got %d calls, want the burst of 10", class, n)
		}
	}
}
