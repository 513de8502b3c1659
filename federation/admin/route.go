package admin

import (
	"context"
	"encoding/json"

	"github.com/barrage-im/barrage/federation/access"
	"github.com/barrage-im/barrage/protocol/ops"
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

// describe makes the OpenAPI document of the routes.
func describe(routes []route) ([]byte, error) {
	list := make([]rest.Route, len(routes))
	for i := range routes {
		list[i] = routes[i].Route
	}
	return json.Marshal(rest.Describe(rest.API{
		Title: "Barrage admin API", Version: ops.Version().Version,
		Description: "Shows and runs the regions, rooms and policies of a cluster. Every operation names the role that it needs: viewer, moderator, operator or admin, each of which may do all that those before it may.",
		Token:       "A token with the claim admin.", Failure: Problem{},
	}, list))
}
