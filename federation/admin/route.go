package admin

import (
	"context"

	"github.com/barrage-im/barrage/federation/access"
	"github.com/barrage-im/barrage/protocol/ops/rest"
)

// A route is one operation, and the role that it needs.
type route struct {
	rest.Route
	role access.Role
}

func op[In, Out any](role access.Role, pattern, summary string, do func(context.Context, *In) (Out, error)) route {
	r := route{rest.Op(pattern, summary, do), role}
	r.Access, r.Public = "Role: "+role.String()+".", role == access.Public
	return r
}
