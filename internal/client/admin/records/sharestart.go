package records

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// topicCheckMax limits the wait for one broker while a member looks for a topic that another broker does not know.
const topicCheckMax = time.Second

// findStart checks the topics and the group, and applies From. Each request may go to another broker, so it retries until ctx
// ends while their metadata differs. A topic that no broker knows is an error at once.
func (m *shareMember) findStart(ctx context.Context) (start admin.ShareStart, err error) {
	began, told := time.Now(), false
	for ctx.Err() == nil {
		_, err = retry(ctx, func() ([]topic.Partition, error) {
			return ConsumeOptions{Topics: m.o.Topics}.partitions(ctx, m.admin())
		})
		if err == nil {
			start, err = admin.NewClient(m.client).PrepareShareGroup(ctx, m.o.Group, m.o.Topics, m.o.From)
		}
		if err == nil || !mayBeMetadataLag(err) || unknownTopic(err) && !m.anyBrokerKnowsTopics(ctx) {
			return start, err
		}
		if !told && time.Since(began) >= noticeDelay {
			m.say("retrying: share group %s: %v", m.o.Group, err)
			told = true
		}
		_ = backoff.Sleep(ctx, tick)
	}
	return start, ctx.Err()
}

// mayBeMetadataLag reports whether an error can end when the brokers agree on topics, leaders and coordinators.
func mayBeMetadataLag(err error) bool {
	shards, ok := errors.AsType[*kadm.ShardErrors](err)
	if ok {
		return slices.ContainsFunc(shards.Errs, func(s kadm.ShardError) bool { return mayBeMetadataLag(s.Err) })
	}
	// franz-go does not export its errors for a leader or coordinator that the metadata does not list.
	text := err.Error()
	return kerr.IsRetriable(err) || strings.HasSuffix(text, "unknown broker") || strings.HasSuffix(text, "in the broker list")
}

// anyBrokerKnowsTopics reports whether a reachable broker has all of the member's topics in its metadata.
func (m *shareMember) anyBrokerKnowsTopics(ctx context.Context) bool {
	unknown := func(t kmsg.MetadataResponseTopic) bool { return unknownTopic(kerr.ErrorForCode(t.ErrorCode)) }
	for _, broker := range m.client.DiscoveredBrokers() {
		resp, err := send[*kmsg.MetadataResponse](ctx, topicCheckMax, broker, m.metadataRequest())
		if err == nil && !slices.ContainsFunc(resp.Topics, unknown) {
			return true
		}
	}
	return false
}

func (m *shareMember) metadataRequest() *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range m.o.Topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	return req
}
