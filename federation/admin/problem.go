package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
	"github.com/barrage-im/barrage/protocol/httpapi/roomjson"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Problem is the body of every error.
type Problem = rest.Problem

// problem adds the fields that only some errors have. Its name is that of the schema in the OpenAPI document.
type problem struct {
	Problem
	Item *roomjson.ReviewItem `json:"item,omitempty" doc:"decided: the item, with the decision that was made first"`
}

func writeProblem(w http.ResponseWriter, err error) {
	p := problem{Problem: *problemOf(err)}
	if e, ok := errors.AsType[*protocol.Error](err); ok {
		p.Item = roomjson.ReviewItemOf(e.Item)
		if e.RetryAfter > 0 {
			w.Header().Set("Retry-After", fmt.Sprint((e.RetryAfter+999)/1000)) // milliseconds, rounded up to seconds
		}
	}
	p.Name = p.Code
	rest.WriteJSON(w, p.Status, p)
}

func notFound(format string, args ...any) *Problem {
	return &Problem{Status: http.StatusNotFound, Code: "not_found", Message: fmt.Sprintf(format, args...)}
}

func coreTooOld() *Problem {
	return &Problem{
		Status: http.StatusServiceUnavailable, Code: "core_too_old", Message: "the core node runs an older version, which does not offer this to the admin API",
		Hint: "upgrade all core nodes; until then, use the barrage command with an operator's certificate",
	}
}

// statuses are the HTTP statuses for core's refusals. Others are a bad request.
var statuses = map[protocol.Code]int{
	protocol.NotFound: http.StatusNotFound, protocol.Trimmed: http.StatusNotFound, protocol.Future: http.StatusNotFound,
	protocol.EpochChanged: http.StatusConflict, protocol.Forbidden: http.StatusConflict,
	protocol.SanctionsFull: http.StatusConflict,
	protocol.Decided:       http.StatusConflict, protocol.SettingsConflict: http.StatusConflict, protocol.Muted: http.StatusConflict, protocol.Banned: http.StatusConflict,
	protocol.TooLarge: http.StatusRequestEntityTooLarge, protocol.RateLimited: http.StatusTooManyRequests,
	protocol.NotLeader: http.StatusServiceUnavailable, protocol.NoLeader: http.StatusServiceUnavailable,
}

// hints say what to do after some of core's refusals.
var hints = map[protocol.Code]string{
	protocol.EpochChanged: "it has changed in the meantime: read it again, then decide",
	protocol.NoLeader:     "too few core nodes reach each other, or an election is running: try again",
	protocol.Unavailable:  "try again; GET /v1/regions shows which core nodes cannot be reached",
}

// conflictHints say how a caller of the API resolves a conflict.
var conflictHints = map[service.Conflict]string{
	service.RegionNotActive:  "return it to service first, then drain it again",
	service.DrainObstacles:   `clear them, or set "force": true`,
	service.DrainCannotWait:  "force does not override this; see GET /v1/capacity",
	service.PlacementExists:  "change it, or choose another name",
	service.Unconfirmed:      "POST /v1/policies/plan, or dry_run where the request has it, returns the whole plan",
	service.DrillRunning:     "wait until it has ended; see GET /v1/drill",
	service.NoSpareCapacity:  "add edges in other regions, or set force to run the drill anyway",
	service.NodesDown:        "see GET /v1/replicas",
	service.OldFilterVersion: "compile the lists again with a higher --version",
	service.LevelTooLow:      "upgrade all core nodes, then see barrage core level",
}

// problemOf turns any error into the response for the caller.
func problemOf(err error) *Problem {
	if p, ok := errors.AsType[*Problem](err); ok {
		return p
	}

	if e, ok := errors.AsType[*protocol.Error](err); ok {
		httpStatus := statuses[e.Code]
		switch {
		case httpStatus != 0:
		case e.Code.Temporary():
			httpStatus = http.StatusServiceUnavailable
		default:
			httpStatus = http.StatusBadRequest
		}
		return &Problem{Status: httpStatus, Code: e.Code.Name(), Message: e.Message, Hint: hints[e.Code]}
	}

	if e, ok := errors.AsType[*ops.UsageError](err); ok { // without a code of its own
		return rest.Invalid("%v", e)
	}
	if e, ok := errors.AsType[*service.ConflictError](err); ok {
		return &Problem{Status: http.StatusConflict, Code: string(e.Reason), Message: e.Message, Hint: conflictHints[e.Reason]}
	}
	return problemOfCall(err)
}

// problemOfCall describes a gRPC call to core that has failed.
func problemOfCall(err error) *Problem {
	p := &Problem{
		Status: http.StatusServiceUnavailable, Code: "unavailable", Message: "core cannot serve the request: " + rpc.Detail(err),
		Hint: "check that the core nodes are running, and check /readyz of barrage federation",
	}

	switch code := status.Code(err); {
	case errors.Is(err, context.DeadlineExceeded), code == codes.DeadlineExceeded:
		p.Status = http.StatusGatewayTimeout
		p.Code = "timeout"
		p.Message = "core did not answer in time"
		p.Hint = "check whether the change was made before you try again"
	case code == codes.Aborted:
		p.Code = "unknown"
		p.Message = "the outcome is unknown: " + rpc.Detail(err)
		p.Hint = "check whether the change was made before you try again"
	case code == codes.Unimplemented, code == codes.PermissionDenied && strings.Contains(rpc.Detail(err), " may not call "):
		// This process checked its certificate's role when it started. So if core denies
		// the call, core is too old to allow it to that role.
		p = coreTooOld()
	case code == codes.PermissionDenied, code == codes.Unauthenticated:
		p.Code = "misconfigured"
		p.Message = "core refuses connections of this process: " + rpc.Detail(err)
		p.Hint = "its certificate (tls) must be of role federation: barrage cert issue --role federation"
	case code == codes.InvalidArgument:
		p = rest.Invalid("%s", rpc.Detail(err))
	case code == codes.NotFound:
		p = notFound("%s", rpc.Detail(err))
	}
	return p
}
