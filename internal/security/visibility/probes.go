package visibility

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// ProbeName is a name that no ACL is likely to mention.
const ProbeName = "gregor-permission-probe"

// Probes returns ProbeName, and one name for each name and prefix in the ACLs of a resource type. Every other name matches the
// same ACLs as one of these. There are none without an authorizer. complete is false if the user may not list the ACLs.
func Probes(ctx context.Context, from kmsg.Requestor, of kmsg.ACLResourceType) (names []string, complete bool, _ error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType = of, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	resp, err := req.RequestWith(ctx, from)
	if err != nil {
		return nil, false, fmt.Errorf("cannot list the ACLs: %w", err)
	}
	if resp.ErrorCode == kerr.SecurityDisabled.Code {
		return nil, true, nil
	}
	names = []string{ProbeName}
	for _, r := range resp.Resources {
		if r.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed {
			r.ResourceName += ProbeName
		}
		names = append(names, r.ResourceName)
	}
	return names, resp.ErrorCode == 0, nil
}

// probingVersionMin is the first version of Metadata that can name a topic without creating it.
const probingVersionMin = 4

// probeTopics is Topics for a broker that lacks extension.HiddenTag.
func probeTopics(ctx context.Context, from kmsg.Requestor, metadataVersion int16) (h Hidden, _ error) {
	if metadataVersion < probingVersionMin {
		return anything, nil
	}
	names, complete, err := Probes(ctx, from, kmsg.ACLResourceTypeTopic)
	switch {
	case !complete:
		return anything, err
	case len(names) == 0:
		return h, nil
	}
	var req kmsg.MetadataRequest
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := req.RequestWith(ctx, from)
	if err != nil {
		return anything, err
	}
	for _, t := range resp.Topics {
		if t.ErrorCode == kerr.TopicAuthorizationFailed.Code {
			h.Topics, h.UserTopics = true, h.UserTopics || t.Topic == nil || !topic.IsBrokerState(*t.Topic)
		}
	}
	return h, nil
}
