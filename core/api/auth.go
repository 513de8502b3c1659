package api

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// allowed lists the roles that may call each method. A method that is not listed is refused. Core nodes may make an
// operator's changes because the node that the operator called forwards them to the leaders. Federation may do only
// what its own API offers: operators change nodes and filter rules directly.
var allowed = map[string][]pki.Role{
	rpc.Core_Attach_FullMethodName:      {pki.Edge},
	rpc.Core_Feed_FullMethodName:        {pki.Edge},
	rpc.Core_ReadHistory_FullMethodName: {pki.Edge},
	rpc.Core_ListMembers_FullMethodName: {pki.Edge},
	rpc.Core_Head_FullMethodName:        {pki.Edge},
	rpc.Core_FetchFilter_FullMethodName: {pki.Edge, pki.Core, pki.Operator},
	rpc.Core_KeepSpans_FullMethodName:   {pki.Edge},

	rpc.Core_ShareHeartbeats_FullMethodName: {pki.Edge},
	rpc.Peer_ShareHeartbeats_FullMethodName: {pki.Core},
	rpc.Peer_FindSpans_FullMethodName:       {pki.Core},

	rpc.Peer_BeginChecksum_FullMethodName:       {pki.Core},
	rpc.Operator_CompareReplicas_FullMethodName: {pki.Operator},

	rpc.Core_FindKeys_FullMethodName:    {pki.Edge},
	rpc.Peer_FindKeys_FullMethodName:    {pki.Core},
	rpc.Core_LookAtRooms_FullMethodName: {pki.Edge},
	rpc.Core_Disconnect_FullMethodName:  {pki.Edge},

	rpc.Peer_Relay_FullMethodName:   {pki.Core},
	rpc.Peer_Head_FullMethodName:    {pki.Core},
	rpc.Peer_Propose_FullMethodName: {pki.Core},
	rpc.Peer_Join_FullMethodName:    {pki.Core},
	rpc.Peer_Status_FullMethodName:  {pki.Core},
	rpc.Peer_Clock_FullMethodName:   {pki.Core},

	rpc.Operator_ClusterStatus_FullMethodName:    {pki.Operator, pki.Federation, pki.Core},
	rpc.Operator_GetNode_FullMethodName:          {pki.Operator, pki.Federation, pki.Core},
	rpc.Operator_ListRooms_FullMethodName:        {pki.Operator, pki.Federation, pki.Core},
	rpc.Operator_ShowRoom_FullMethodName:         {pki.Operator, pki.Federation, pki.Core},
	rpc.Operator_RoomHistory_FullMethodName:      {pki.Operator, pki.Federation, pki.Core},
	rpc.Operator_RoomMembers_FullMethodName:      {pki.Operator, pki.Federation, pki.Core},
	rpc.Operator_GetPolicies_FullMethodName:      {pki.Operator, pki.Federation, pki.Core},
	rpc.Operator_Audit_FullMethodName:            {pki.Operator, pki.Federation, pki.Core},
	rpc.Operator_HeartbeatClasses_FullMethodName: {pki.Operator, pki.Federation, pki.Core},
	rpc.Operator_DropNode_FullMethodName:         {pki.Operator, pki.Core},
	rpc.Operator_TransferLeader_FullMethodName:   {pki.Operator, pki.Federation, pki.Core},
	rpc.Operator_SetPolicies_FullMethodName:      {pki.Operator, pki.Federation},

	rpc.Operator_SetWebhook_FullMethodName:  {pki.Operator, pki.Federation},
	rpc.Operator_DropWebhook_FullMethodName: {pki.Operator, pki.Federation},

	rpc.Events_Follow_FullMethodName: {pki.Federation},
	rpc.Events_Replay_FullMethodName: {pki.Federation},

	rpc.Peer_ModerateRoom_FullMethodName:       {pki.Core},
	rpc.Operator_RoomModeration_FullMethodName: {pki.Operator, pki.Federation, pki.Core},
	rpc.Operator_ModerateRoom_FullMethodName:   {pki.Operator, pki.Federation},
	rpc.Operator_DropUser_FullMethodName:       {pki.Operator, pki.Federation},
	rpc.Operator_EraseUser_FullMethodName:      {pki.Operator, pki.Federation},
	rpc.Operator_PushFilter_FullMethodName:     {pki.Operator},
	rpc.Operator_DropFilter_FullMethodName:     {pki.Operator},
	rpc.Operator_SetRegion_FullMethodName:      {pki.Operator, pki.Federation},
	rpc.Operator_StartDrill_FullMethodName:     {pki.Operator},
	rpc.Operator_DecideLevel_FullMethodName:    {pki.Operator},
	rpc.Operator_TraceMessage_FullMethodName:   {pki.Operator, pki.Federation},
}

func (s *Server) authorise(ctx context.Context, method string) error {
	id, ok := caller(ctx)
	if !ok {
		s.metrics.denied.WithLabelValues("identity").Inc()
		return status.Error(codes.Unauthenticated, "no identity")
	}
	if !slices.Contains(allowed[method], id.Role) {
		s.metrics.denied.WithLabelValues("role").Inc()
		s.log.Warn("call denied", "method", method, "identity", id.String())
		return status.Errorf(codes.PermissionDenied, "%s may not call %s", id, method)
	}
	if err := s.checkCall(ctx, id, method); err != nil {
		return foreignError{err}
	}
	// Do not start a call whose deadline has passed.
	if err := ctx.Err(); err != nil {
		return status.FromContextError(err).Err()
	}
	if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
		return status.Error(codes.DeadlineExceeded, "the deadline had passed on arrival")
	}
	return nil
}

// A foreignError refuses a call because of the caller's cluster. For the caller this node is as good as down, so it
// should try another one.
type foreignError struct{ error }

func (e foreignError) Unwrap() error              { return e.error }
func (e foreignError) GRPCStatus() *status.Status { return status.New(codes.Unavailable, e.Error()) }

func caller(ctx context.Context) (pki.Identity, bool) {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return pki.Identity{}, false
	}
	info, ok := p.AuthInfo.(authInfo)
	return info.id, ok
}

func (s *Server) unary(ctx context.Context, req any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	if err := s.authorise(ctx, info.FullMethod); err != nil {
		if errors.Is(err, errUnnamed) && info.FullMethod == rpc.Peer_Join_FullMethodName {
			// With this answer an older release ends and shows the reason. After an error it would retry for ever.
			return &rpc.JoinResponse{Code: uint32(protocol.Forbidden), Message: err.Error()}, nil
		}
		return nil, err
	}
	if err := s.mayAnswer(info.FullMethod); err != nil {
		return nil, err
	}
	timeout := callTimeout
	if info.FullMethod == rpc.Peer_Join_FullMethodName || info.FullMethod == rpc.Operator_DropNode_FullMethodName {
		timeout = joinTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	res, err := handle(ctx, req)
	if code := refusedWith(res); err == nil && code != protocol.OK {
		s.metrics.declined.WithLabelValues(code.String()).Inc()
	}
	return res, err
}

// mayAnswer refuses calls that this node would answer wrongly: those of edges if it serves none, and those of operators
// if it has no state yet, because its rooms and policies would look lost.
func (s *Server) mayAnswer(method string) error {
	switch service, _, _ := strings.Cut(strings.TrimPrefix(method, "/"), "/"); {
	case service == rpc.Core_ServiceDesc.ServiceName:
		return s.sendAway()
	case service != rpc.Operator_ServiceDesc.ServiceName, method == rpc.Operator_ClusterStatus_FullMethodName, method == rpc.Operator_GetNode_FullMethodName:
		return nil
	case s.state.now().GetCluster() == "":
		return status.Error(codes.Unavailable, "this node is not a member of a cluster yet; ask another one")
	}
	return nil
}

// refusedWith returns the protocol code of a response, or OK if the response has none.
func refusedWith(res any) protocol.Code {
	if moderated, ok := res.(*rpc.ModerateResponse); ok {
		res = moderated.GetResult()
	}
	if answer, ok := res.(interface{ GetCode() uint32 }); ok {
		return protocol.Code(answer.GetCode())
	}
	return protocol.OK
}

func (s *Server) stream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	if err := s.authorise(ss.Context(), info.FullMethod); err != nil {
		return err
	}
	return handle(srv, ss)
}

// A node that forwards an operator's change to the leaders names the operator in the metadata. The receiver acts only
// for itself and does not forward the call again.
const (
	metaForwarded = "barrage-forwarded"
	metaActor     = rpc.MetaActor
)

func forwarding(ctx context.Context, actor string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, metaForwarded, "1", metaActor, actor)
}

// delegating is for passing the whole request to another node, which then forwards it.
func delegating(ctx context.Context, actor string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, metaActor, actor)
}

// forwarded reports whether a core node has forwarded the call.
func forwarded(ctx context.Context) bool {
	id, _ := caller(ctx)
	return id.Role == pki.Core && len(metadata.ValueFromIncomingContext(ctx, metaForwarded)) > 0
}

// actor names the caller for the audit log. A federation process names the person on whose behalf it calls; that name
// is appended to the identity of the process after a slash. No other part of an identity may contain further slashes,
// so the result cannot be mistaken for another identity.
func actor(ctx context.Context) string {
	id, _ := caller(ctx)
	named := metadata.ValueFromIncomingContext(ctx, metaActor)
	switch {
	case len(named) == 0:
	case id.Role == pki.Core:
		return named[0]
	case id.Role == pki.Federation && protocol.CheckUser(named[0]) == nil:
		return id.String() + "/" + named[0]
	}
	return id.String()
}
