package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

var errNoExplanation = errors.New("the broker runs Apache Kafka or an earlier gregor release; for the latter, use --http or --data")

// Leaders lists the partitions of a topic by their leader, which is -1 for offline ones.
type Leaders struct {
	Topic      string
	Partitions map[int32][]int32
}

// FindLeaders returns the leaders of the topic with a name or, if there is none, of the partition TOPIC-NUMBER. unknown means
// that neither exists or that the caller may not describe them, which err explains.
func (c *Client) FindLeaders(ctx context.Context, name string) (_ *Leaders, unknown bool, err error) {
	if err := topic.ValidateName(name); err != nil {
		return nil, true, err
	}
	s, err := c.selectPartitions(ctx, []Selection{{Topic: name}})
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		err = withMessage(kerr.UnknownTopicOrPartition, fmt.Sprintf("no topic or partition is named %q", name))
	}
	unknown = errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.TopicAuthorizationFailed)
	if p, notPartition := topic.ParsePartition(name); unknown && notPartition == nil {
		if one, failure := c.selectPartitions(ctx, []Selection{{p.Topic, []int32{p.Partition}}}); failure == nil {
			s, name, err = one, p.Topic, nil
		}
	}
	if err != nil {
		return nil, unknown, err
	}
	l := &Leaders{Topic: name, Partitions: map[int32][]int32{}}
	for _, p := range s.partitions {
		l.Partitions[p.Leader] = append(l.Partitions[p.Leader], p.Partition)
	}
	return l, false, nil
}

// ExplainTopic decodes a broker's explanation of its replicas of a topic into report, an *explain.Report.
func (c *Client) ExplainTopic(ctx context.Context, broker int32, name string, report any) error {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(extension.ExplainTopicTag, []byte(name))
	resp, err := req.RequestWith(ctx, c.kafka.Broker(int(broker)))
	if err != nil {
		return err
	}
	text, _ := extension.Find(&resp.UnknownTags, extension.ExplainTopicTag)
	return decodeExplanation(resp, text, report)
}

// ExplainGroup decodes the explanation of a group into report, a *web.ClusterGroupReport. Any gregor broker can give it, so
// this tries the brokers until one does.
func (c *Client) ExplainGroup(ctx context.Context, id string, report any) error {
	m, err := c.adm().BrokerMetadata(ctx)
	if err != nil {
		return err
	}
	err = kerr.BrokerNotAvailable
	for _, b := range m.Brokers {
		req := kmsg.NewPtrDescribeClusterRequest()
		req.UnknownTags.Set(extension.ExplainGroupTag, []byte(id))
		resp, failure := req.RequestWith(ctx, c.kafka.Broker(int(b.NodeID)))
		if failure != nil {
			err = failure
			continue
		}
		text, _ := extension.Find(&resp.UnknownTags, extension.ExplainGroupTag)
		if err = decodeExplanation(resp, text, report); !errors.Is(err, errNoExplanation) {
			break
		}
	}
	return err
}

func decodeExplanation(resp *kmsg.DescribeClusterResponse, text []byte, report any) error {
	if err := responseError(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return err
	}
	if len(text) == 0 {
		return errNoExplanation
	}
	if err := json.Unmarshal(text, report); err != nil {
		return fmt.Errorf("cannot decode the broker's explanation: %w", err)
	}
	return nil
}
