package console

import (
	"bufio"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// shareConsumerName is the default of both group.id and client.id.
const shareConsumerName = "console-share-consumer"

// ShareConsumer runs kafka-console-share-consumer.
func ShareConsumer(ctx context.Context, env *tool.Env, args []string) int {
	o := newSessionOptions(jopt.New("Reads records from a topic as a member of a share group, prints them and acknowledges them."), "consumer-config")
	o.group = o.String("group", "group", "The share group to join. The default is "+shareConsumerName+".")
	o.timeout = o.Int("timeout-ms", "ms", "Exit if no record arrives for this long.")
	release := o.Flag("release", "Release each record for another delivery, instead of accepting it.")
	reject := o.Flag("reject", "Reject each record, instead of accepting it.")
	rejectErrors := o.Flag("reject-message-on-error", "Reject a record that cannot be formatted, and continue.")
	if code, done := o.parse(env, args); done {
		return code
	}
	switch {
	case !o.topic.Has():
		return o.Usage(env, "--topic is a required argument")
	case !o.servers.Has():
		return o.Usage(env, jopt.Require(o.servers).Error())
	case release.Has() && reject.Has():
		return o.Usage(env, "At most one of --reject and --release may be specified.")
	}
	p, err := o.clientProperties(env)
	if err != nil {
		return reportMisuse(env, o.Parser, err, env.Uncaught)
	}
	s := o.newSession(env)
	s.skipErrors, s.ack = rejectErrors.Has(), kgo.AckAccept
	if release.Has() {
		s.ack = kgo.AckRelease
	} else if reject.Has() {
		s.ack = kgo.AckReject
	}
	return o.run(ctx, s, func() error { return s.openShare(ctx, o.target(), p) })
}

// openShare converts the consumer properties and creates the client of a share consumer.
func (s *session) openShare(ctx context.Context, target tool.Target, p *settings) (err error) {
	const client = "Kafka share consumer"
	if keys := slices.DeleteFunc([]string{
		"auto.offset.reset", "enable.auto.commit", "group.instance.id", "isolation.level", "partition.assignment.strategy",
		"interceptor.classes", "session.timeout.ms", "heartbeat.interval.ms", "group.protocol", "group.remote.assignor",
	}, func(key string) bool { return !p.has(key) }); len(keys) > 0 {
		return tool.Throw(tool.ConfigException, "%s cannot be set when using a share group.", strings.Join(keys, ", "))
	}
	s.group, s.createTopic = p.word("group.id", shareConsumerName), p.boolean("allow.auto.create.topics", true)
	opts := slices.Concat(p.clientOptions(s.log, shareConsumerName), s.acquireOptions(p),
		[]kgo.Opt{kgo.ShareGroup(s.group), kgo.ShareAckCallback(s.acknowledged)})
	switch {
	case p.err != nil:
		return p.err
	case s.group == "":
		return &tool.Exception{Class: tool.KafkaException, Message: "Failed to construct " + client,
			Cause: tool.Throw(tool.KafkaErrors+"InvalidGroupIdException", "You must provide a valid group.id in the consumer configuration.")}
	case strings.TrimSpace(s.topic) == "":
		return tool.IllegalArgument(emptyTopic)
	}
	s.client, err = connect(ctx, s.env, client, target, opts)
	return err
}

// acquireOptions converts the properties that say how many records a fetch acquires.
//
// Every acquisition counts as a delivery, so a few runs with a small --max-messages would make the broker discard
// records that were never printed. Unless share.acquire.mode is set, such a run acquires only as many as it needs.
// Rarely, it acquires that many once more: franz-go may start the next fetch between handing out the records and
// returning from the poll, and has no option that prevents it.
func (s *session) acquireOptions(p *settings) []kgo.Opt {
	records, wait := int64(p.integer("max.poll.records", 500, 1)), int64(500)
	mode := p.word("share.acquire.mode", "batch_optimized")
	if !p.has("share.acquire.mode") && s.limit > 0 && s.limit <= records {
		mode, records, wait = "record_limit", s.limit, 100 // this mode waits for one broker at a time
	}
	opts := append(p.fetchOptions(wait), kgo.ShareMaxRecords(int32(records)))
	switch strings.ToLower(mode) {
	case "batch_optimized":
	case "record_limit":
		opts = append(opts, kgo.ShareMaxRecordsStrict())
	default:
		p.invalid("share.acquire.mode", "Invalid value `"+mode+"` for configuration share.acquire.mode. "+
			"The value must either be 'batch_optimized' or 'record_limit'.")
	}
	return opts
}

// joinShareGroup subscribes to the topic. It fails if the name belongs to a group of another type, because franz-go
// would retry that forever. The heartbeat reports all other errors.
func (s *session) joinShareGroup(ctx context.Context) error {
	resp, err := (&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{s.group}}).RequestWith(ctx, s.client.Call("describeShareGroups"))
	switch {
	case errors.Is(err, kerr.UnsupportedVersion):
		return err
	case err == nil && len(resp.Groups) == 1 && resp.Groups[0].ErrorCode == kerr.GroupIDNotFound.Code && s.hasOtherType(ctx):
		return tool.ErrorForCode(resp.Groups[0].ErrorCode, resp.Groups[0].ErrorMessage)
	}
	s.client.Kafka.AddConsumeTopics(s.topic)
	return nil
}

// hasOtherType reports whether the coordinator lists the session's group as something other than a share group.
func (s *session) hasOtherType(ctx context.Context) bool {
	found, err := (&kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{s.group}}).RequestWith(ctx, s.client.Call("findCoordinator"))
	if err != nil || len(found.Coordinators) != 1 || found.Coordinators[0].ErrorCode != 0 {
		return false
	}
	req := &kmsg.ListGroupsRequest{TypesFilter: []string{"classic", "consumer", "streams"}}
	resp, err := req.RequestWith(ctx, s.client.Call("listGroups").To(found.Coordinators[0].NodeID).Once())
	return err == nil && slices.ContainsFunc(resp.Groups, func(g kmsg.ListGroupsResponseGroup) bool { return g.Group == s.group })
}

// printAcquired writes the acquired records, up to the limit, and acknowledges them once they are written. Records stay
// unacknowledged only if the session ends, and the client then releases them.
func (s *session) printAcquired(out *bufio.Writer, fetches kgo.Fetches) (err error) {
	records := fetches.Records()
	var acks []kgo.AckStatus
	for _, r := range records {
		if s.count == s.limit {
			break
		}
		ack := s.ack
		if err = s.write(out, r); s.skips(err, "rejecting") {
			ack, err = kgo.AckReject, nil
		} else if err != nil {
			break
		}
		acks = append(acks, ack)
	}
	if err := out.Flush(); err != nil {
		return outputError{err}
	}
	for i, ack := range acks {
		records[i].Ack(ack)
	}
	return err
}

// acknowledged warns of failed acknowledgements.
func (s *session) acknowledged(_ *kgo.Client, results kgo.ShareAckResults) {
	if err := results.Error(); err != nil {
		s.log.warn("An acknowledgement failed, so records may be delivered again", err)
	}
}
