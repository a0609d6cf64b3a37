package api

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// This file serves the tagged field extension.SelfRepairTag. Each message needs the permission of the request that carries it.

// reportDisks stores the disk report in an AssignReplicasToDirs request.
func (s *Server) reportDisks(req *kmsg.AssignReplicasToDirsRequest, encoded []byte) error {
	if s.Repair == nil {
		return errNotServed
	}
	report, err := selfrepair.DecodeReport(encoded)
	if err != nil {
		return kerr.InvalidRequest
	}
	return s.Repair.Report(req.BrokerID, req.BrokerEpoch, report)
}

// commandRepair carries out the command in an AlterPartitionReassignments request.
func (s *Server) commandRepair(ctx context.Context, r *Request, req *kmsg.AlterPartitionAssignmentsRequest, command string, resp *kmsg.AlterPartitionAssignmentsResponse) error {
	run := map[string]func(context.Context) ([]selfrepair.Cause, error){selfrepair.Cancel: s.Repair.Cancel, selfrepair.Resume: s.Repair.Resume}[command]
	if run == nil || len(req.Topics) > 0 {
		resp.ErrorCode, resp.ErrorMessage = kerr.InvalidRequest.Code, new(fmt.Sprintf("self-repair command %.40q: want cancel or resume, in a request without topics", command))
		return nil
	}
	causes, err := run(ctx)
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = errcode.Of(err), errcode.Message(err)
		return nil
	}
	s.audit(ctx, r, audit.Change{Action: "self-repair command executed", Item: command})
	return setRepairTag(&resp.UnknownTags, causes)
}

func setRepairTag(tags *kmsg.Tags, message any) error {
	text, err := json.Marshal(message)
	tags.Set(extension.SelfRepairTag, text)
	return err
}
