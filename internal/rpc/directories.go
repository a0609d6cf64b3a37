package rpc

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// AssignDirectories reports the log directory of each of this broker's replicas to the active controller (KIP-858). It
// returns one result per assignment.
func (c *ClusterController) AssignDirectories(ctx context.Context, broker int32, brokerEpoch int64, list []controller.DirectoryAssignment) ([]error, error) {
	if c.Active.Leads() {
		return c.Controller.AssignDirectories(ctx, broker, brokerEpoch, list)
	}
	received, err := c.Active.Request(ctx, assignmentRequest(broker, brokerEpoch, list), 0)
	if err != nil {
		return nil, err
	}
	resp := received.(*kmsg.AssignReplicasToDirsResponse)
	if err := errcode.ToController(resp.ErrorCode, nil); err != nil {
		return nil, err
	}
	return assignmentResults(resp, list)
}

// assignmentRequest groups assignments by directory and topic, in the order of their first occurrence.
func assignmentRequest(broker int32, epoch int64, list []controller.DirectoryAssignment) *kmsg.AssignReplicasToDirsRequest {
	req := kmsg.NewPtrAssignReplicasToDirsRequest()
	req.BrokerID, req.BrokerEpoch = broker, epoch
	for _, a := range list {
		dir := directoryOf(req, a.Directory)
		topic := topicIn(dir, a.TopicID)
		p := kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{Partition: a.Partition}
		if a.Cause != controller.ReplicaOffline {
			p.UnknownTags.Set(extension.WithdrawalTag, []byte{byte(a.Cause)})
		}
		topic.Partitions = append(topic.Partitions, p)
	}
	return req
}

func directoryOf(req *kmsg.AssignReplicasToDirsRequest, id uuid.UUID) *kmsg.AssignReplicasToDirsRequestDirectory {
	for i := range req.Directories {
		if req.Directories[i].ID == id {
			return &req.Directories[i]
		}
	}
	req.Directories = append(req.Directories, kmsg.AssignReplicasToDirsRequestDirectory{ID: id})
	return &req.Directories[len(req.Directories)-1]
}

// topicIn returns the entry of a topic in d, and adds one if there is none. It searches backwards, because the
// partitions of a topic are usually adjacent.
func topicIn(d *kmsg.AssignReplicasToDirsRequestDirectory, id uuid.UUID) *kmsg.AssignReplicasToDirsRequestDirectoryTopic {
	for i := len(d.Topics) - 1; i >= 0; i-- {
		if d.Topics[i].TopicID == id {
			return &d.Topics[i]
		}
	}
	d.Topics = append(d.Topics, kmsg.AssignReplicasToDirsRequestDirectoryTopic{TopicID: id})
	return &d.Topics[len(d.Topics)-1]
}

// assignmentResults returns the result of each assignment. It fails if the response omits one.
func assignmentResults(resp *kmsg.AssignReplicasToDirsResponse, list []controller.DirectoryAssignment) ([]error, error) {
	results := map[controller.DirectoryAssignment]error{}
	for _, d := range resp.Directories {
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				results[controller.DirectoryAssignment{TopicID: uuid.UUID(t.TopicID), Partition: p.Partition, Directory: uuid.UUID(d.ID)}] = errcode.ToController(p.ErrorCode, nil)
			}
		}
	}
	errs := make([]error, len(list))
	for i, a := range list {
		err, found := results[controller.DirectoryAssignment{TopicID: a.TopicID, Partition: a.Partition, Directory: a.Directory}]
		if !found {
			return nil, fmt.Errorf("the controller's AssignReplicasToDirs response has no result for partition %d of topic %s", a.Partition, a.TopicID)
		}
		errs[i] = err
	}
	return errs, nil
}
