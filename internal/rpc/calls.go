package rpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// A jsonCall is a request of gregor's own, which travels as JSON in a tagged field.
type jsonCall struct {
	tag         uint32
	unsupported error // the result if the other node does not know the tag
	once        bool  // a second execution would have another effect or result
	noRetry     bool  // the caller repeats it if it was not processed
}

// askBroker sends a call to another broker once.
func (p *Peers) askBroker[A any](ctx context.Context, broker int32, call jsonCall, request any) (response A, _ error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	encoded, _ := json.Marshal(request) // its types cannot fail
	req.UnknownTags.Set(call.tag, encoded)
	received, err := p.Request(ctx, broker, req, 1)
	if err != nil {
		return response, err
	}
	resp := received.(*kmsg.DescribeClusterResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return response, err
	}
	encoded, found := extension.Find(&resp.UnknownTags, call.tag)
	if !found {
		return response, call.unsupported
	}
	err = json.Unmarshal(encoded, &response)
	return response, err
}

// askController sends a call to the active controller, or passes it to local if that is this node. It retries until ctx is done while
// none responds. A call that must be executed once is retried only if it was not processed.
func (c *ClusterController) askController[Q, A any](ctx context.Context, call jsonCall, request Q, local func(context.Context, Q) (A, error)) (response A, err error) {
	encoded, _ := json.Marshal(request) // its types cannot fail
	send := ActiveController.Request
	if call.once {
		send = ActiveController.Change
	}
	_ = backoff.Retry(ctx, backoff.Exponential(allocateBackoffMin, 5*allocateBackoffMax), func() bool { // err is more specific
		if c.Active.Leads() {
			response, err = local(ctx, request)
			return !controller.IsUnavailable(err) || !call.mayRepeat(err)
		}
		req := assignmentRequest(c.NodeID, c.BrokerEpoch(), nil)
		req.UnknownTags.Set(call.tag, encoded)
		var resp *kmsg.AssignReplicasToDirsResponse
		if resp, err = exchangeReport(ctx, c.Active, send, req, call.unsupported); err == nil {
			result, _ := extension.Find(&resp.UnknownTags, call.tag)
			err = json.Unmarshal(result, &response)
		}
		return err == nil || err == call.unsupported || err == kerr.ClusterAuthorizationFailed || !call.mayRepeat(err)
	})
	return response, err
}

// mayRepeat reports whether it is safe to send a call again after an error of the local or of a remote controller.
func (c jsonCall) mayRepeat(err error) bool {
	return !c.noRetry && (wasNotProcessed(err) || !c.once)
}

func wasNotProcessed(err error) bool {
	return errors.Is(err, ErrNoController) || errcode.Of(err) == kerr.NotController.Code
}

func fromController[A any](response A, err error) (A, error) {
	if err != nil {
		err = fmt.Errorf("the active controller: %w", err)
	}
	return response, err
}

// The errors for a node that does not know a call.
var (
	ErrNoUndelete         = errors.New("it runs Apache Kafka or a gregor release that cannot undelete topics; upgrade all nodes")
	errNoMirroring        = errors.New("it runs Apache Kafka or a gregor release without mirroring; upgrade all nodes")
	errNoRegistryProgress = errors.New("it runs Apache Kafka or an earlier gregor release; upgrade the controllers")
)

// AskMirror sends a query about a mirror to another broker.
func (p *Peers) AskMirror(ctx context.Context, broker int32, r mirroring.Request) (mirroring.Response, error) {
	return p.askBroker[mirroring.Response](ctx, broker, jsonCall{tag: extension.MirrorTag, unsupported: errNoMirroring}, r)
}

// AskDeleted sends a request about a deleted topic to another broker.
func (p *Peers) AskDeleted(ctx context.Context, broker int32, r undeletion.Request) (undeletion.Response, error) {
	return p.askBroker[undeletion.Response](ctx, broker, jsonCall{tag: extension.UndeleteTag, unsupported: ErrNoUndelete}, r)
}

// ChangeMirror sends a change of a mirror to the active controller. A repetition has no further effect.
func (c *ClusterController) ChangeMirror(ctx context.Context, change mirrorstate.Change) (mirrorstate.Result, error) {
	return fromController(c.askController(ctx, jsonCall{tag: extension.MirrorChangeTag, unsupported: errNoMirroring}, change, c.Controller.ChangeMirror))
}

// ChangeDeleted sends a change of the deleted topics to the active controller.
func (c *ClusterController) ChangeDeleted(ctx context.Context, change undeletestate.Change) (undeletestate.Result, error) {
	call := jsonCall{tag: extension.UndeleteChangeTag, unsupported: ErrNoUndelete, once: !change.Idempotent()}
	return fromController(c.askController(ctx, call, change, c.Controller.ChangeDeleted))
}

var errNoTemporaryThrottles = errors.New("the active controller does not end throttles, because it runs Apache Kafka or an earlier release")

// EndThrottles asks the active controller to undo temporary throttles.
func (c *ClusterController) EndThrottles(ctx context.Context, end extension.EndThrottles) (int, error) {
	return c.askController(ctx, jsonCall{tag: extension.EndThrottlesTag, unsupported: errNoTemporaryThrottles}, end, c.Controller.EndThrottles)
}

// StoreRegistryProgress sends the schema registry's progress to the active controller.
func (c *ClusterController) StoreRegistryProgress(ctx context.Context, w extension.RegistryProgress) (extension.RegistryProgress, error) {
	return c.askController(ctx, jsonCall{tag: extension.RegistryProgressTag, unsupported: errNoRegistryProgress}, w, c.Controller.StoreRegistryProgress)
}

// ErrNoBackupReports is the result of RecordBackup if the active controller does not know the call.
var ErrNoBackupReports = errors.New("the active controller runs Apache Kafka or an earlier release")

// RecordBackup sends the report of a complete backup to the active controller.
func (c *ClusterController) RecordBackup(ctx context.Context, r extension.BackupReport) (extension.LastBackup, error) {
	call := jsonCall{tag: extension.BackupReportTag, unsupported: ErrNoBackupReports}
	return c.askController(ctx, call, r, c.Controller.RecordBackup)
}

// errNoHistory is the result of RecordChanges if the active controller does not know the call.
var errNoHistory = errors.New("the active controller runs Apache Kafka or an earlier release")

// RecordChanges sends entries of the history to the active controller, in one attempt.
func (c *ClusterController) RecordChanges(ctx context.Context, entries []audit.Entry) (int, error) {
	call := jsonCall{tag: extension.HistoryTag, unsupported: errNoHistory, once: true, noRetry: true}
	return c.askController(ctx, call, entries, c.Controller.RecordChanges)
}
