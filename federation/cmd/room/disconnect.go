package room

import (
	"context"
	"fmt"
	"time"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

type disconnectOptions struct {
	operator.Options `yaml:",inline"`

	Reason string `yaml:"reason" help:"reason, which is shown to the user"`
	Revoke bool   `yaml:"revoke" help:"refuse the user's tokens for 24 hours, and sign out the staff member of that name"`
}

// disconnect ends a user's connections. The operator's certificate ranks above all roles, so a revocation applies to staff too.
// It has no leeway, because the token of somebody who has just arrived is only seconds old.
func disconnect(ctx context.Context, c operator.Call, o *disconnectOptions) error {
	out, err := service.DisconnectUser(ctx, c.Core, service.Disconnection{User: c.Args[0], Reason: o.Reason, Revoke: o.Revoke, Staff: true})
	if err != nil {
		return err
	}

	// Core keeps no list of users or of their connections, and the edges do not report what they have closed.
	user := operator.Printable(out.User)
	text := fmt.Sprintf("the edges will close any connections of %s; this command cannot tell whether anybody has the id %q, so check its spelling\n", user, out.User)
	if !out.Revoked {
		return c.Printf(out, "%sthe same token can connect again; to prevent that, add --revoke", text)
	}

	text += "the chat tokens of that id were revoked\n"
	if out.StaffRevoked {
		text += "anybody with that name was signed out as staff too: their console links, admin tokens and sessions were revoked\n"
	} else {
		c.Warnf("%s", out.Note)
	}
	return c.Printf(out, "%sthe revocation ends at %s; tokens that expire later then work again, unless you repeat the command",
		text, human.Time(time.UnixMilli(out.UntilMS)))
}
