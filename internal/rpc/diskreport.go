package rpc

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
)

// ErrNoSelfRepair means that the active controller is one of Apache Kafka or of an earlier gregor release.
var ErrNoSelfRepair = errors.New("the active controller is Apache Kafka or an earlier gregor release, which has no self-repair")

// SendDiskReport sends a broker's report to the active controller on another node. The report is a tagged field of an
// AssignReplicasToDirs request without assignments, which changes nothing on a controller that does not know the field.
func SendDiskReport(ctx context.Context, active ActiveController, broker int32, brokerEpoch int64, report *selfrepair.Report) error {
	req := assignmentRequest(broker, brokerEpoch, nil)
	req.UnknownTags.Set(extension.SelfRepairTag, report.Encode())
	return sendReport(ctx, active, req, ErrNoSelfRepair)
}

// sendReport sends a request that has no assignments and one tagged field. A controller that knows the field repeats its tag
// in the response. For any other, sendReport returns unsupported.
func sendReport(ctx context.Context, active ActiveController, req *kmsg.AssignReplicasToDirsRequest, unsupported error) error {
	_, err := exchangeReport(ctx, active, ActiveController.Request, req, unsupported)
	return err
}

// A sender is ActiveController.Request or ActiveController.Change.
type sender func(ActiveController, context.Context, kmsg.Request, int16) (kmsg.Response, error)

// exchangeReport is like sendReport, but also returns the response.
func exchangeReport(ctx context.Context, active ActiveController, send sender, req *kmsg.AssignReplicasToDirsRequest, unsupported error) (*kmsg.AssignReplicasToDirsResponse, error) {
	served := active.Served()
	known := served == nil
	for _, api := range served {
		known = known || api.ApiKey == int16(kmsg.AssignReplicasToDirs)
	}
	if !known {
		return nil, unsupported
	}
	received, err := send(active, ctx, req, 0)
	if err != nil {
		return nil, err
	}
	resp := received.(*kmsg.AssignReplicasToDirsResponse)
	if resp.UnknownTags.Len() == 0 && (resp.ErrorCode == 0 || resp.ErrorCode == kerr.UnsupportedVersion.Code) {
		return nil, unsupported
	}
	return resp, kerr.ErrorForCode(resp.ErrorCode)
}
