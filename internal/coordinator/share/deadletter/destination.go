package deadletter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/coordinator/share"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// resolve checks the current configuration of a letter's group and returns where to write it. It creates the topic if that
// is allowed.
func (w *Writer) resolve(ctx context.Context, l *share.DeadLetter) (to Destination, _ limits, err error) {
	c, img := w.o.Config(), w.o.Metadata()
	settings := c.ShareDelivery(groupConfigs(img, l.Group))
	name, prefix := settings.DeadLetterTopic, c.String("errors.deadletterqueue.topic.name.prefix")
	t, overrides := img.Topic(name), img.TopicConfigs(name)
	switch {
	case img.TopicByID(l.TopicID) == nil: // the share partition is about to close, and an undelete brings its letters back
		err = fmt.Errorf("%w: the records' topic has been deleted", ErrUnavailable)
	case name == "": // the next pass gives the letters up
		err = fmt.Errorf("%w: the group no longer has an errors.deadletterqueue.topic.name", ErrUnavailable)
	case strings.HasPrefix(name, "__"):
		err = misnamed(l.Group, fmt.Errorf("the name of the dead letter topic %.250q must not start with __", name))
	case !strings.HasPrefix(name, prefix):
		err = misnamed(l.Group, fmt.Errorf("the name of the dead letter topic %.250q does not start with %q (errors.deadletterqueue.topic.name.prefix)", name, prefix))
	case t == nil && !c.Bool("errors.deadletterqueue.auto.create.topics.enable"):
		err = missing(name, fmt.Errorf("the dead letter topic %.250q does not exist", name))
	case t == nil:
		err = w.create(ctx, name)
	case !strings.EqualFold(strings.TrimSpace(overrides[topicKey]), "true"):
		err = &obstacle{fmt.Errorf("topic %s does not accept dead letters", name), fmt.Sprintf("run gregor configs set topic:%s %s=true", name, topicKey)}
	default:
		index := l.Partition.Partition % int32(len(t.Partitions))
		if to = (Destination{topic.Partition{Topic: name, Partition: index}, t.ID, t.Partitions[index].Leader}); to.Leader == metadata.NoLeader {
			err = fmt.Errorf("%w: %v has no leader", ErrUnavailable, to.Partition)
		}
		return to, limits{copies: settings.DeadLetterCopy, record: c.TopicInt(overrides, "max.message.bytes")}, err
	}
	return to, limits{}, err
}

// create creates a dead letter topic. If that succeeds or may still succeed, it returns ErrUnavailable, because the caller
// must wait until the topic is in the metadata.
func (w *Writer) create(ctx context.Context, name string) error {
	err := w.o.CreateTopic(ctx, controller.NewTopic{
		Name: name, Partitions: -1, ReplicationFactor: -1,
		Configs: map[string]*string{topicKey: new("true"), "message.timestamp.type": new("CreateTime")},
	})
	switch controller.KindOf(err) {
	case controller.InvalidReplicationFactor:
		if slices.ContainsFunc(w.o.Metadata().Brokers(), func(b *metadata.Broker) bool { return b.Fenced }) {
			break // the topic may fit once that broker is back
		}
		fallthrough
	case controller.InvalidTopic, controller.InvalidConfig, controller.PolicyViolation,
		"TOPIC_AUTHORIZATION_FAILED", "CLUSTER_AUTHORIZATION_FAILED":
		return missing(name, fmt.Errorf("cannot create the dead letter topic %.250q: %w", name, err))
	}
	return errors.Join(fmt.Errorf("%w: topic %s is being created", ErrUnavailable, name), err)
}
