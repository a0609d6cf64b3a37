package admin

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/problem"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// problemAmong returns how the brokers' problems affect the partition, or "" if they do not. The leader's come first.
func (p *TieredPartition) problemAmong(problems []Problem) string {
	name, leader := topic.Partition{Topic: p.Topic, Partition: p.Partition}.String(), fmt.Sprintf("broker %d", p.Leader)
	var certain, possible, elsewhere string
	for _, reported := range problems {
		if reported.Kind == Unresponsive && strings.HasPrefix(reported.Message, leader+" ") {
			return "unknown: the leader does not report its problems"
		}
		broker, line, _ := strings.Cut(reported.Message, ": ")
		summary, partial := summarizeTierProblem(line)
		if summary == "" {
			continue
		}
		switch named, complete := problem.Affects(line, name); {
		case complete && !named:
		case broker == leader && (named || !partial):
			certain = cmp.Or(certain, summary)
		case broker == leader:
			possible = cmp.Or(possible, summary+" for some partitions of the leader")
		case named || summary == storeFailing: // the leader uses the same store, and may not have noticed yet
			elsewhere = cmp.Or(elsewhere, summary+" on "+broker)
		}
	}
	return cmp.Or(certain, possible, elsewhere)
}

const storeFailing = "the object store is failing"

// summarizeTierProblem returns the short form of a broker's problem, or "" if it is not about the tier. partial is true if
// it may affect only some partitions. A broker reports its problems as text, so they are recognized by their first words.
func summarizeTierProblem(line string) (summary string, partial bool) {
	starts := func(words string) bool { return strings.HasPrefix(line, words) }
	head, _, _ := strings.Cut(line, ": ")
	switch {
	case starts("object store "):
		return storeFailing, false
	case starts("tiered storage cannot create " + topic.RemoteLogMetadata), starts("tiered storage cannot read "), starts("tiered storage is unavailable"):
		return "the leader has a problem with " + topic.RemoteLogMetadata, false
	case starts("tiered storage "):
		return head, false
	case starts(extension.RemoteReadProblem), starts(extension.RemoteCorruptionProblem):
		return head, true
	case starts("partitions whose tiering fails"):
		return "tiering fails", true
	case starts("partitions that are written faster"):
		return "uploads lag", true
	}
	return "", false
}

// problemsAreHidden reports whether a broker denies this user the request that returns its problems.
func (c *Client) problemsAreHidden(ctx context.Context, broker int32) bool {
	ctx, cancel := context.WithTimeout(ctx, logDirsTimeout)
	defer cancel()
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.Topics = []kmsg.DescribeLogDirsRequestTopic{} // no topics; nil would mean all
	resp, err := req.RequestWith(ctx, c.kafka.Broker(int(broker)))
	return err == nil && resp.ErrorCode == kerr.ClusterAuthorizationFailed.Code
}
