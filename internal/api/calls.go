package api

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// gregor's own requests travel in tagged fields: those of users and brokers in DescribeCluster, and those for the active controller in
// AssignReplicasToDirs. A node that does not serve one omits its tag from the response, as Kafka does.

// errNotServed makes a response omit the tag of a call.
var errNotServed = errors.New("this node does not serve the call")

// A callHandler turns the value of a request's tag into that of the response.
type callHandler func(s *Server, ctx context.Context, r *Request, body []byte) ([]byte, error)

// A clusterCall is a request in DescribeCluster.
type clusterCall struct {
	tag   uint32
	needs acl.Operation // on the cluster; perRequest leaves the authorization to serve
	serve callHandler
	trace trace

	command      bool // it may wait for other nodes, and its response lists no brokers
	onController bool // a controller listener serves it too
}

const perRequest acl.Operation = 0

func clusterCalls() []clusterCall {
	return []clusterCall{
		{tag: extension.TierRebuildTag, trace: byHandler, needs: acl.Alter, serve: withJSON((*Server).serveTierRebuild), command: true},
		{tag: extension.RegistryTag, trace: byHandler, needs: perRequest, serve: withJSON((*Server).serveRegistry), command: true},
		{tag: extension.MirrorTag, trace: byHandler, needs: perRequest, serve: withJSON((*Server).serveMirror), command: true},
		{tag: extension.UndeleteTag, trace: byHandler, needs: perRequest, serve: withJSON((*Server).serveDeleted), command: true},
		{tag: extension.HoldsTag, trace: byHandler, needs: perRequest, serve: withJSON((*Server).serveHolds), command: true},
		{tag: extension.EraseKeyTag, trace: byHandler, needs: perRequest, serve: withJSON((*Server).serveEraseKey), command: true},
		{tag: extension.BackupReportTag, trace: noChange, needs: acl.Describe, serve: withJSON((*Server).serveBackupReport), command: true},
		{tag: extension.ClientsTag, trace: noChange, needs: acl.Describe, serve: withJSON((*Server).serveClients)},
		{tag: extension.HistoryTag, trace: noChange, needs: acl.Describe, serve: withJSON((*Server).serveHistory)},
		{tag: extension.DisconnectTag, trace: byHandler, needs: acl.Alter, serve: withJSON((*Server).serveDisconnect), command: true},
		{tag: extension.DiagnosticsTag, trace: noChange, needs: perRequest, serve: (*Server).serveDiagnostics, onController: true},
		{tag: extension.ReadableSubjectsTag, trace: noChange, needs: perRequest, serve: (*Server).serveReadableSubjects},
		{tag: extension.GroupViewTag, trace: noChange, needs: acl.ClusterAction, serve: (*Server).serveGroupView},
		{tag: extension.SyncTimesTag, trace: noChange, needs: acl.ClusterAction, serve: (*Server).serveSyncTimes},
		{tag: extension.TimeSeriesTag, trace: noChange, needs: acl.Describe, serve: (*Server).serveTimeSeries},
		{tag: extension.ExplainTopicTag, trace: noChange, needs: perRequest, serve: (*Server).explainTopic},
		{tag: extension.ExplainGroupTag, trace: noChange, needs: perRequest, serve: (*Server).explainGroup},
		{tag: extension.ShareRepairsTag, trace: noChange, needs: perRequest, serve: (*Server).serveShareRepairs},
	}
}

// withJSON decodes the request of a call, and encodes its response.
func withJSON[Q, A any](serve func(*Server, context.Context, *Request, Q) (A, error)) callHandler {
	return func(s *Server, ctx context.Context, r *Request, body []byte) ([]byte, error) {
		return callJSON(ctx, body, func(ctx context.Context, request Q) (A, error) { return serve(s, ctx, r, request) })
	}
}

func callJSON[Q, A any](ctx context.Context, body []byte, serve func(context.Context, Q) (A, error)) ([]byte, error) {
	var request Q
	if json.Unmarshal(body, &request) != nil {
		return nil, kerr.InvalidRequest
	}
	response, err := serve(ctx, request)
	if err != nil {
		return nil, err
	}
	return json.Marshal(response)
}

// serveClusterCalls adds the results of the calls in a request to resp, and reports whether that completes the response.
func (s *Server) serveClusterCalls(ctx context.Context, r *Request, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) (complete bool, _ error) {
	for _, call := range clusterCalls() {
		body, found := extension.Find(&req.UnknownTags, call.tag)
		if !found || req.EndpointType == endpointsOfControllers && !call.onController {
			continue
		}
		result, err := s.serveClusterCall(ctx, r, call, body)
		switch {
		case err == errNotServed:
			continue
		case err != nil:
			resp.ErrorCode, resp.ErrorMessage = errcode.Of(err), errcode.Message(err)
		default:
			resp.UnknownTags.Set(call.tag, result)
		}
		if call.command {
			return true, nil
		}
		if err := r.Reserve(2 * int64(len(result))); err != nil { // the value, and its copy in the encoded response
			return true, err
		}
	}
	return false, nil
}

func (s *Server) serveClusterCall(ctx context.Context, r *Request, call clusterCall, body []byte) ([]byte, error) {
	authorize := s.authorizeSilently // consoles repeat their queries
	if call.command {
		authorize = s.authorize
		r.Account.Waiting(true)
		defer r.Account.Waiting(false)
	}
	if call.needs != perRequest && !authorize(r, call.needs, acl.Cluster, acl.ClusterName) {
		return nil, kerr.ClusterAuthorizationFailed
	}
	return call.serve(s, ctx, r, body)
}

// A controllerCall is a request in an AssignReplicasToDirs without directories. Like that API, it needs ClusterAction.
type controllerCall struct {
	tag   uint32
	serve func(body []byte) ([]byte, error)
}

// serveControllerCall returns the response to the call in a request, or nil if it has none.
func (s *Server) serveControllerCall(ctx context.Context, req *kmsg.AssignReplicasToDirsRequest) *kmsg.AssignReplicasToDirsResponse {
	for _, call := range []controllerCall{
		{tag: extension.SelfRepairTag, serve: func(b []byte) ([]byte, error) { return nil, s.reportDisks(req, b) }},
		{tag: extension.LogPositionsTag, serve: func(b []byte) ([]byte, error) { return nil, s.reportLogs(ctx, req, b) }},
		{tag: extension.RegistryProgressTag, serve: func(b []byte) ([]byte, error) { return callJSON(ctx, b, s.Controller.StoreRegistryProgress) }},
		{tag: extension.MirrorChangeTag, serve: func(b []byte) ([]byte, error) { return callJSON(ctx, b, s.Controller.ChangeMirror) }},
		{tag: extension.UndeleteChangeTag, serve: func(b []byte) ([]byte, error) { return callJSON(ctx, b, s.Controller.ChangeDeleted) }},
		{tag: extension.EndThrottlesTag, serve: func(b []byte) ([]byte, error) { return callJSON(ctx, b, s.Controller.EndThrottles) }},
		{tag: extension.BackupReportTag, serve: func(b []byte) ([]byte, error) { return callJSON(ctx, b, s.Controller.RecordBackup) }},
		{tag: extension.HistoryTag, serve: func(b []byte) ([]byte, error) { return callJSON(ctx, b, s.Controller.RecordChanges) }},
	} {
		body, found := extension.Find(&req.UnknownTags, call.tag)
		if !found || len(req.Directories) > 0 {
			continue
		}
		if result, err := call.serve(body); err != errNotServed {
			resp := kmsg.NewPtrAssignReplicasToDirsResponse()
			resp.ErrorCode = errcode.Of(err)
			resp.UnknownTags.Set(call.tag, result)
			return resp
		}
	}
	return nil
}
