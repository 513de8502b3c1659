package admin

import (
	"context"

	"github.com/barrage-im/barrage/federation/access"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
)

// A route is one operation, and the role that it needs.
type route struct {
	rest.Route
	role access.Role
}

func op[In, Out any](role access.Role, pattern, summary string, do func(context.Context, *In) (Out, error)) route {
	return withRole(role, rest.Op(pattern, summary, do))
}

// strictOp is op with the checks of rest.StrictOp, so that an invented option such as "dry_run" is never ignored.
func strictOp[In, Out any](role access.Role, pattern, summary string, do func(context.Context, *In) (Out, error)) route {
	return withRole(role, rest.StrictOp(pattern, summary, do))
}

func withRole(role access.Role, operation rest.Route) route {
	r := route{operation, role}
	r.Access = "Role: " + role.String() + "."
	r.Public = role == access.Public
	return r
}
