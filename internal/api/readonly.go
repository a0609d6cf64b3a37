package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// errReadOnly has a code that no client retries.
var errReadOnly = errcode.New(kerr.PolicyViolation, "this broker is read-only (gregor serve --read-only)")

// isChange reports whether a read-only broker rejects a decoded request. Every API of the controller counts unless it is
// listed as a query, so a new one is rejected by default. Consumers may join groups and commit offsets. An idempotent
// producer gets its ID, because only the response to Produce can carry the reason.
func (a *spec) isChange(req kmsg.Request) bool {
	switch a.key {
	case kmsg.InitProducerID:
		return req.(*kmsg.InitProducerIDRequest).TransactionalID != nil
	case kmsg.DeleteRecords, kmsg.AlterReplicaLogDirs, kmsg.DeleteGroups, kmsg.OffsetDelete, kmsg.DeleteShareGroupOffsets,
		kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.TxnOffsetCommit, kmsg.EndTxn, kmsg.WriteTxnMarkers:
		return true
	}
	return a.changesMetadata()
}

// failChange returns a response with err for the request and for each of its items. It repeats only what the
// caller has sent, so it needs no authorization.
func (a *spec) failChange(req kmsg.Request, err error) kmsg.Response {
	resp, c := req.ResponseKind(), a.checkFor(req.GetVersion())
	c.topLevel.set(structOf(resp), err)
	if c.list.item != nil {
		c.list.appendAll(structOf(resp), structOf(req), err)
	}
	switch resp := resp.(type) {
	case *kmsg.DeleteTopicsResponse:
		req := req.(*kmsg.DeleteTopicsRequest)
		for _, name := range req.TopicNames {
			resp.Topics = append(resp.Topics, deletedTopic(controller.DeletedTopic{Name: name, Err: err}))
		}
		for _, t := range req.Topics {
			result := deletedTopic(controller.DeletedTopic{ID: t.TopicID, Err: err})
			result.Topic = t.Topic
			resp.Topics = append(resp.Topics, result)
		}
	case *kmsg.AlterUserSCRAMCredentialsResponse:
		users := mapList(userChanges(req.(*kmsg.AlterUserSCRAMCredentialsRequest)), func(c controller.UserChange) string { return c.Name })
		slices.Sort(users)
		resp.Results = mapList(slices.Compact(users), func(user string) kmsg.AlterUserSCRAMCredentialsResponseResult {
			return kmsg.AlterUserSCRAMCredentialsResponseResult{User: user, ErrorCode: errcode.Of(err), ErrorMessage: errcode.Message(err)}
		})
	}
	return resp
}
