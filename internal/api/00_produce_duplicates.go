package api

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/wire"
)

// duplicateProduceMax limits the number of partitions in a Produce request that contains duplicates. No known client sends
// duplicates, and removing them costs memory for every partition.
const duplicateProduceMax = 10_000

// withoutDuplicates calls dedupeProduce if the request is within the limits. It decodes and copies the whole request.
func (p *produceWork) withoutDuplicates(body []byte) ([]byte, error) {
	if n := len(p.duplicates.keys); n > duplicateProduceMax {
		return nil, &wire.LimitError{Limit: "repeated partitions in Produce", Detail: fmt.Sprintf(
			"the request has %d partitions and lists one of them twice; a request with duplicates may have at most %d", n, duplicateProduceMax)}
	}
	if err := p.s.reserveBody(p.s.apis[kmsg.Produce], p.r); err != nil {
		return nil, err
	}
	return dedupeProduce(body, p.version)
}

// dedupeProduce rewrites a valid Produce request so that each topic and each partition occurs once. The last record set
// of a partition wins.
func dedupeProduce(body []byte, version int16) ([]byte, error) {
	req := kmsg.NewPtrProduceRequest()
	req.SetVersion(version)
	if err := req.ReadFrom(body); err != nil {
		return nil, fmt.Errorf("%w: %w", errMalformed, err)
	}
	var once merged[kmsg.ProduceRequestTopicPartition]
	topics := map[string]kmsg.ProduceRequestTopic{}
	for _, t := range req.Topics {
		name := t.Topic
		if version >= 13 {
			name = string(t.TopicID[:])
		}
		topics[name] = t
		for _, p := range t.Partitions {
			once.add(name, p.Partition, p)
		}
	}
	req.Topics = req.Topics[:0]
	for _, t := range once.topics {
		deduped := topics[t.name]
		deduped.Partitions = nil
		for _, p := range t.partitions {
			deduped.Partitions = append(deduped.Partitions, p.value)
		}
		req.Topics = append(req.Topics, deduped)
	}
	return wire.AppendMessage(make([]byte, 0, len(body)), req)
}
