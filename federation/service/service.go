// Package service implements the operators' actions. The commands and the admin API parse their
// input, call one function here, and format the result. Where the two behave differently, the
// difference is an argument, such as [DrainOptions]. The package also has the JSON that they share.
//
// A function returns as soon as core has accepted the change. Checking roles, asking for
// confirmation and waiting for the effect are left to the caller.
//
// # Errors
//
// Each front end maps these to its exit codes or HTTP statuses:
//
//	*ops.UsageError     an argument is invalid, and nothing was sent to core
//	*ConflictError      the cluster's state does not allow the change
//	*protocol.Error     core has refused the request, or its subject does not exist
//	a gRPC status       the call has failed, and a change may have been made
package service

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops"
)

// A Conflict is the reason for a ConflictError. The admin API returns it as the error's code.
type Conflict string

// The conflicts.
const (
	RegionNotActive  Conflict = "not_active"
	DrainObstacles   Conflict = "obstacles"
	DrainCannotWait  Conflict = "cannot_wait"
	PlacementExists  Conflict = "conflict"
	Unconfirmed      Conflict = "confirmation_required" // rooms would lose messages or confinement
	DrillRunning     Conflict = "drill_running"
	DrillIsolated    Conflict = "cut_off"
	NoSpareCapacity  Conflict = "no_room"
	NodesDown        Conflict = "nodes_down"
	OldFilterVersion Conflict = "old_version"
	LevelTooLow      Conflict = "forbidden"
)

// A ConflictError says why the cluster's state does not allow a change. The front end adds the
// remedy, in terms of its own flags or fields.
type ConflictError struct {
	Reason  Conflict
	Message string
}

func (e *ConflictError) Error() string { return e.Message }

// IsConflict reports whether err is a ConflictError with this reason.
func IsConflict(err error, reason Conflict) bool {
	e, ok := errors.AsType[*ConflictError](err)
	return ok && e.Reason == reason
}

func conflictf(reason Conflict, format string, args ...any) error {
	return &ConflictError{reason, fmt.Sprintf(format, args...)}
}

// A result is core's response to a change.
type result interface {
	GetCode() uint32
	GetMessage() string
}

// callError returns the error of a call or, if core has responded, its refusal.
func callError(res result, err error) error {
	if err != nil {
		return err
	}
	return refusalError(res.GetCode(), res.GetMessage())
}

// refusalError converts the code of a response. It returns nil for protocol.OK.
func refusalError(code uint32, message string) error {
	c := protocol.Code(code)
	if c == protocol.OK {
		return nil
	}
	return &protocol.Error{Code: c, Message: cmp.Or(message, "core refused this: "+c.Name())}
}

func checkRoom(name string) error {
	if _, err := protocol.CanonicalRoom(name); err != nil {
		return &ops.UsageError{Err: err}
	}
	return nil
}
