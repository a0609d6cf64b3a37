package api

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// An inactiveController rejects every call with NotController.
type inactiveController struct{ calls int }

func (e *inactiveController) reject() error {
	e.calls++
	return &controller.Error{Kind: controller.NotController, Message: "this node does not lead the metadata log"}
}

func (e *inactiveController) CreateTopics(context.Context, []controller.NewTopic, bool) ([]controller.CreatedTopic, error) {
	return nil, e.reject()
}

func (e *inactiveController) DeleteTopics(context.Context, []controller.TopicRef) ([]controller.DeletedTopic, error) {
	return nil, e.reject()
}

func (e *inactiveController) CreatePartitions(context.Context, []controller.PartitionsIncrease, bool) ([]error, error) {
	return nil, e.reject()
}

func (e *inactiveController) AlterConfigs(context.Context, []controller.AlterConfig, bool) ([]error, error) {
	return nil, e.reject()
}

func (e *inactiveController) AlterClientQuotas(context.Context, []controller.QuotaChange, bool) ([]error, error) {
	return nil, e.reject()
}

func (e *inactiveController) ChangeMirror(context.Context, mirrorstate.Change) (mirrorstate.Result, error) {
	return mirrorstate.Result{}, e.reject()
}

func (e *inactiveController) ChangeDeleted(context.Context, undeletestate.Change) (undeletestate.Result, error) {
	return undeletestate.Result{}, e.reject()
}

func (e *inactiveController) EndThrottles(context.Context, extension.EndThrottles) (int, error) {
	return 0, e.reject()
}

func (e *inactiveController) RecordChanges(context.Context, []audit.Entry) (int, error) {
	return 0, e.reject()
}

func (e *inactiveController) RecordBackup(context.Context, extension.BackupReport) (extension.LastBackup, error) {
	return extension.LastBackup{}, e.reject()
}

func (e *inactiveController) ChangeDrains(context.Context, extension.DrainChange) error {
	return e.reject()
}

func (e *inactiveController) StoreRegistryProgress(context.Context, extension.RegistryProgress) (extension.RegistryProgress, error) {
	return extension.RegistryProgress{}, e.reject()
}

func (e *inactiveController) ReportLogs(context.Context, int32, int64, []bestlog.Report) error {
	return e.reject()
}

func (e *inactiveController) PendingElections(context.Context, []topic.Partition, bool) ([]bestlog.Status, error) {
	return nil, e.reject()
}

func (e *inactiveController) ElectLeaders(context.Context, controller.ElectionType, []topic.Partition) ([]controller.ElectedLeader, error) {
	return nil, e.reject()
}

func (e *inactiveController) AlterReassignments(context.Context, []controller.Reassignment, bool) ([]error, error) {
	return nil, e.reject()
}

func (e *inactiveController) AlterUsers(context.Context, []controller.UserChange) ([]controller.ChangedUser, error) {
	return nil, e.reject()
}

func (e *inactiveController) StoreApplied(context.Context, extension.AppliedRequest) ([]string, error) {
	return nil, e.reject()
}

func (e *inactiveController) CreateToken(context.Context, controller.Token, int64) (*controller.Token, error) {
	return nil, e.reject()
}

func (e *inactiveController) ChangeToken(context.Context, controller.TokenChange) (*controller.Token, error) {
	return nil, e.reject()
}

func (e *inactiveController) UnregisterBroker(context.Context, int32) error { return e.reject() }

func (e *inactiveController) AllocateProducerIDs(context.Context, int32, int64) (int64, int, error) {
	return 0, 0, e.reject()
}

// Every controller API returns NOT_CONTROLLER if this node is not the active controller, so that clients look for it
// elsewhere.
func TestNotController(t *testing.T) {
	s := imageServer(t, "", configuredCluster()...)
	control := &inactiveController{}
	s.Controller = control
	s.ProducerIDs = &rpc.ProducerIDAllocator{Controller: control, Metadata: s.Metadata, Timeout: time.Minute, Logger: s.Logger}
	calls := 0
	f := func(name string, got int16) {
		t.Helper()
		calls++
		if got != kerr.NotController.Code || control.calls != calls {
			t.Errorf("%s: error %d, want %d; the controller was called %d times", name, got, kerr.NotController.Code, control.calls)
		}
	}
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{newTestTopic("new", 1)}
	f("CreateTopics", roundTrip[kmsg.CreateTopicsResponse](t, s, 7, create).Topics[0].ErrorCode)
	remove := kmsg.NewPtrDeleteTopicsRequest()
	remove.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: new("orders")}}
	f("DeleteTopics", roundTrip[kmsg.DeleteTopicsResponse](t, s, 6, remove).Topics[0].ErrorCode)
	grow := kmsg.NewPtrCreatePartitionsRequest()
	grow.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "orders", Count: 5}}
	f("CreatePartitions", roundTrip[kmsg.CreatePartitionsResponse](t, s, 3, grow).Topics[0].ErrorCode)
	alter := kmsg.NewPtrAlterConfigsRequest()
	alter.Resources = []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceType(metadata.ResourceTopic), ResourceName: "orders"}}
	f("AlterConfigs", roundTrip[kmsg.AlterConfigsResponse](t, s, 2, alter).Resources[0].ErrorCode)
	change := kmsg.NewPtrIncrementalAlterConfigsRequest()
	change.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceType(metadata.ResourceTopic), ResourceName: "orders"}}
	f("IncrementalAlterConfigs", roundTrip[kmsg.IncrementalAlterConfigsResponse](t, s, 1, change).Resources[0].ErrorCode)
	users := &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: make([]kmsg.AlterUserSCRAMCredentialsRequestDeletion, 1)}
	f("AlterUserScramCredentials", roundTrip[kmsg.AlterUserSCRAMCredentialsResponse](t, s, 0, users).Results[0].ErrorCode)
	f("AlterClientQuotas", roundTrip[kmsg.AlterClientQuotasResponse](t, s, 1, quotaRequest("user")).Entries[0].ErrorCode)
	f("ElectLeaders", roundTrip[kmsg.ElectLeadersResponse](t, s, 2, kmsg.NewPtrElectLeadersRequest()).ErrorCode)
	f("AlterPartitionReassignments", roundTrip[kmsg.AlterPartitionAssignmentsResponse](t, s, 1, kmsg.NewPtrAlterPartitionAssignmentsRequest()).ErrorCode)
	// InitProducerId is not a controller API, so the client is told to retry on this broker.
	if got := roundTrip[kmsg.InitProducerIDResponse](t, s, 4, initProducerID()).ErrorCode; got != kerr.CoordinatorLoadInProgress.Code {
		t.Errorf("InitProducerId: error %d, want %d", got, kerr.CoordinatorLoadInProgress.Code)
	}
}

func initProducerID() *kmsg.InitProducerIDRequest {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.ProducerID, req.ProducerEpoch = -1, -1
	return req
}

func (e *inactiveController) UnregisterController(context.Context, int32) error { return e.reject() }

func (e *inactiveController) UpdateFeatures(context.Context, []controller.FeatureUpdate, controller.Voters, bool) error {
	return e.reject()
}

func (e *inactiveController) CreateACLs(context.Context, []acl.Binding) ([]error, error) {
	return nil, &controller.Error{Kind: controller.NotController}
}

func (e *inactiveController) DeleteACLs(context.Context, []acl.Filter) ([][]acl.Binding, error) {
	return nil, &controller.Error{Kind: controller.NotController}
}
