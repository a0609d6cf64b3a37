package group

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// This file encodes and decodes the subscriptions and assignments that consumers embed in the opaque bytes of the
// classic protocol. It corresponds to Kafka's ConsumerProtocol.

const (
	embeddedVersionMax = 3
	embeddedSizeMax    = 1 << 20 // the decoded form can be forty times as large
)

// cooperativeSticky is the protocol of the cooperative assignor that comes with each client library.
const cooperativeSticky = "cooperative-sticky"

func parseEmbedded(what string, b []byte, read func([]byte) error) error {
	if len(b) > embeddedSizeMax || read(b) != nil {
		return fmt.Errorf("cannot decode its %s (%d bytes)", what, len(b))
	}
	return nil
}

func parseSubscription(b []byte) (sub kmsg.ConsumerMemberMetadata, err error) {
	err = parseEmbedded("subscription", b, sub.ReadFrom)
	sub.Topics, sub.Rack = consumer.TopicSet(sub.Topics), orNull(orBlank(sub.Rack))
	return sub, err
}

// withTopicName adds partitions of the named topic to a. It ignores a topic that does not exist.
func withTopicName(a consumer.Assignment, img *metadata.Image, name string, indexes []int32) consumer.Assignment {
	if t := img.Topic(name); t != nil {
		return a.With(t.ID, indexes)
	}
	return a
}

func ownedBy(sub *kmsg.ConsumerMemberMetadata, img *metadata.Image) consumer.Assignment {
	owned := consumer.Assignment{}
	for _, t := range sub.OwnedPartitions {
		owned = withTopicName(owned, img, t.Topic, t.Partitions)
	}
	return owned.Sorted()
}

func parseAssignment(b []byte, img *metadata.Image) (a consumer.Assignment, userData bool, err error) {
	var v kmsg.ConsumerMemberAssignment
	if len(b) > 0 {
		err = parseEmbedded("assignment", b, v.ReadFrom)
	}
	for _, t := range v.Topics {
		a = withTopicName(a, img, t.Topic, t.Partitions)
	}
	return a.Sorted(), len(v.UserData) > 0, err
}

// encodeAssignment encodes a for a classic member, using the version of the member's subscription.
func encodeAssignment(a consumer.Assignment, of *consumer.Classic, img *metadata.Image) []byte {
	sub := kbin.Reader{Src: of.Protocols[0].Metadata}
	v := kmsg.ConsumerMemberAssignment{Version: min(sub.Int16(), embeddedVersionMax)}
	for id, part := range a.Topics() {
		if t := img.TopicByID(id); t != nil {
			v.Topics = append(v.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: t.Name, Partitions: part.Indexes()})
		}
	}
	return v.AppendTo(nil)
}
