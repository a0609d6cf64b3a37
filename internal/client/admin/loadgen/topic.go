package loadgen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

const (
	// retainedBytes is what the topic retains of each replica, in all partitions together.
	retainedBytes = 1 << 30

	// topicTimeout limits the creation and the deletion of the topic if Options.Timeout is 0. An interrupt ends neither.
	topicTimeout = time.Minute
)

func topicName(prefix string) string {
	return fmt.Sprintf("%s%d_%016x", prefix, time.Now().Unix(), rand.Uint64())
}

// topicConfigs limits the disk space of a long run, and of a topic that a killed run leaves behind.
func (o Options) topicConfigs(partitions int) map[string]string {
	unread := int64(o.Producers) * (o.ledgerSize()/int64(partitions) + 1) * (o.RecordSize + batchOverhead) // in one partition
	retained := max(retainedBytes/int64(partitions), 2*unread)
	configs := map[string]string{
		"cleanup.policy":  "delete",
		"retention.bytes": strconv.FormatInt(retained, 10),
		"retention.ms":    strconv.FormatInt((6 * time.Hour).Milliseconds(), 10),
		// Retention deletes whole segments, and a segment must hold the largest batch.
		"segment.bytes": strconv.FormatInt(max(min(retained/2, retainedBytes), 2*o.BatchSize, 2*o.RecordSize, 1<<20), 10),
	}
	maps.Copy(configs, o.Configs)
	maps.DeleteFunc(configs, func(_, value string) bool { return value == "" })
	return configs
}

// A temporaryTopic is the topic of one run.
type temporaryTopic struct {
	admin.TopicOutline
	o      Options
	client *kgo.Client
	exists bool // it was created, or may have been
}

// create creates the topic, unless the cluster would refuse to delete it. The caller must call remove, also after an error.
func (t *temporaryTopic) create(ctx context.Context) error {
	t.Name = topicName(t.o.TopicPrefix)
	cluster, limit := admin.NewClient(t.client), cmp.Or(t.o.Timeout, topicTimeout)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	m, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, t.client)
	if err != nil {
		return err
	}
	if err := cmp.Or(cluster.CheckDeletable(ctx, "the benchmark", t.Name), ctx.Err()); err != nil {
		return err
	}
	partitions := cmp.Or(t.o.Partitions, max(2*len(m.Brokers), t.o.Consumers, 1))
	// An interrupt does not end this request, because the topic could otherwise be created after its deletion.
	creating, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer cancel()
	_, err = cluster.CreateTopics(creating, admin.CreateOptions{
		Partitions: int32(partitions), ReplicationFactor: int16(cmp.Or(t.o.ReplicationFactor, -1)), Configs: t.o.topicConfigs(partitions),
	}, t.Name)
	code, rejected := errors.AsType[*kerr.Error](err)
	t.exists = !rejected || code == kerr.RequestTimedOut
	if err != nil {
		return err
	}
	_ = backoff.Retry(ctx, backoff.Fixed(100*time.Millisecond), func() bool { // err has the last failure
		var outline admin.TopicOutline
		if outline, err = cluster.OutlineTopic(ctx, t.Name); err == nil {
			t.TopicOutline = outline
		}
		return !kerr.IsRetriable(err) // a broker may not know the topic yet
	})
	return err
}

// remove deletes the topic, also if ctx has ended. Its error names the command that deletes the topic later.
func (t *temporaryTopic) remove(ctx context.Context) error {
	if !t.exists {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cmp.Or(t.o.Timeout, topicTimeout))
	defer cancel()
	var err error
	_ = backoff.Retry(ctx, backoff.Fixed(500*time.Millisecond), func() bool { // err has the last failure
		err = admin.NewClient(t.client).DeleteOutlinedTopic(ctx, t.TopicOutline)
		if errors.Is(err, kerr.UnknownTopicID) || errors.Is(err, kerr.UnknownTopicOrPartition) {
			err = nil
		}
		code, rejected := errors.AsType[*kerr.Error](err)
		return err == nil || rejected && !code.Retriable
	})
	if err == nil {
		_ = admin.NewClient(t.client).PurgeDeletedTopic(ctx, t.Name, t.ID) // otherwise the data goes after the grace period
		return nil
	}
	var command strings.Builder
	command.WriteString("gregor topics delete " + t.Name + " --broker " + strings.Join(t.o.Brokers.Addresses, ","))
	if t.o.Brokers.ConfigFile != "" {
		command.WriteString(" --command-config " + strconv.Quote(t.o.Brokers.ConfigFile))
	}
	for key, value := range t.o.Brokers.Properties {
		if !admin.IsSecretProperty(key) {
			command.WriteString(" -X " + strconv.Quote(key+"="+value))
		}
	}
	if t.o.Brokers.Tunnel {
		command.WriteString(" --tunnel")
	}
	return fmt.Errorf("cannot delete the temporary topic: %v\nto delete it, run: %s", err, command.String())
}
