package replicas

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// creationDelay is how long kafka-delete-records waits for an unknown partition, which may have just been created.
const creationDelay = time.Second

// DeleteRecords runs kafka-delete-records. As in Kafka, the failure of a partition does not change the exit code.
func DeleteRecords(ctx context.Context, env *tool.Env, args []string) int {
	p := jopt.New("Deletes the records before an offset in each of the given partitions.")
	servers := p.String("bootstrap-server", "host:port,...", serversHelp+" Required.")
	config := p.String("command-config", "file", configHelp)
	file := p.String("offset-json-file", "file", `The offsets, as {"partitions":[{"topic":"orders","partition":0,"offset":7}]}. -1 deletes all records. Required.`)
	if err := p.Parse(args); err != nil {
		return env.Failed(err)
	}
	if code, done := p.HelpOrVersion(env); done {
		return code
	}
	if err := jopt.Require(servers, file); err != nil {
		return p.Usage(env, err.Error())
	}
	p.WarnUnused(env)
	client, err := tool.Connect(ctx, env, tool.Target{Servers: servers.Value(), ConfigFile: config.Value()})
	if err != nil {
		return env.Failed(err)
	}
	defer client.Close()
	offsets, err := readOffsets(env, file.Value())
	if err != nil {
		return env.Failed(err)
	}
	env.Println("Executing records delete operation")
	results := session{env, client}.deleteRecords(ctx, offsets)
	env.Println("Records delete operation completed:")
	for _, partition := range sortedPartitions(results) {
		if r := results[partition]; r.err != nil {
			env.Printf("partition: %s\terror: %s\n", partition, tool.AsException(r.err))
		} else {
			env.Printf("partition: %s\tlow_watermark: %d\n", partition, r.lowWatermark)
		}
	}
	return 0
}

func readOffsets(env *tool.Env, path string) (map[tool.Partition]int64, error) {
	d, invalid, err := readJSON(env, path)
	if err != nil {
		return nil, err
	}
	if invalid != nil {
		env.Log("WARN", "%s", tool.Message(invalid))
		return nil, tool.Throw(operationFailed, "The input string is not a valid JSON")
	}
	entries := d.versioned("partitions")
	if d.err == nil && d.object(d.root)["partitions"] == nil {
		return nil, tool.Throw(operationFailed, "Missing partitions field")
	}
	var listed []tool.Partition
	offsets := map[tool.Partition]int64{}
	for _, entry := range entries {
		partition := d.partition(entry)
		listed, offsets[partition] = append(listed, partition), as[int64](d, d.field(entry, "offset"), "`Long` value")
	}
	if repeated := duplicates(listed, tool.Partition.Hash); d.err == nil && len(repeated) > 0 {
		return nil, tool.Throw(commandFailed, "Offset json file contains duplicate topic partitions: %s", tool.Join(repeated, ","))
	}
	return offsets, d.err
}

type deletion struct {
	lowWatermark int64
	err          error
}

// deleteRecords returns the result of each partition. It retries the partitions whose error may pass.
func (s session) deleteRecords(ctx context.Context, offsets map[tool.Partition]int64) map[tool.Partition]deletion {
	ctx, cancel := context.WithTimeout(ctx, s.client.APITimeout)
	defer cancel()
	results, pending := map[tool.Partition]deletion{}, maps.Clone(offsets)
	ids := map[string][16]byte{}
	for start := time.Now(); len(pending) > 0; {
		for partition, r := range s.tryDeletion(ctx, pending, ids) {
			results[partition] = r
			unknown := errors.Is(r.err, kerr.UnknownTopicOrPartition)
			if r.err == nil || !kerr.IsRetriable(kerr.ErrorForCode(tool.AsException(r.err).Code)) || unknown && time.Since(start) > creationDelay {
				delete(pending, partition)
			}
		}
		if len(pending) > 0 {
			select {
			case <-ctx.Done():
				return results
			case <-time.After(100 * time.Millisecond):
			}
		}
	}
	return results
}

// tryDeletion sends one request to each leader, and returns a result for every partition. ids keeps the first ID of each
// topic, so that a retry cannot delete from a recreated one.
func (s session) tryDeletion(ctx context.Context, offsets map[tool.Partition]int64, ids map[string][16]byte) map[tool.Partition]deletion {
	var names []string
	for partition := range offsets {
		names = append(names, partition.Topic)
	}
	topics, err := s.client.TopicMetadata(ctx, names)
	results, byLeader := map[tool.Partition]deletion{}, map[int32][]tool.Partition{}
	for _, partition := range sortedPartitions(offsets) {
		t := topics[partition.Topic]
		ids[partition.Topic] = cmp.Or(ids[partition.Topic], t.TopicID)
		if t.ErrorCode == 0 && t.TopicID != ids[partition.Topic] {
			t.ErrorCode = kerr.UnknownTopicOrPartition.Code
		}
		leader, lookupErr := leaderOf(t, partition)
		if results[partition] = (deletion{err: cmp.Or(err, lookupErr)}); results[partition].err == nil {
			byLeader[leader] = append(byLeader[leader], partition)
		}
	}
	done := make(chan map[tool.Partition]deletion)
	for leader, partitions := range byLeader {
		go func() { done <- s.deleteOn(ctx, leader, partitions, offsets, ids) }()
	}
	for range byLeader {
		maps.Copy(results, <-done)
	}
	return results
}

func leaderOf(t kmsg.MetadataResponseTopic, partition tool.Partition) (int32, error) {
	failed := "Failed to fetch metadata for partition " + partition.String() + " due to "
	i := int(partition.Number)
	if i < 0 || i >= len(t.Partitions) || t.Partitions[i].Partition != partition.Number {
		i = slices.IndexFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == partition.Number })
	}
	switch {
	case t.ErrorCode == kerr.TopicAuthorizationFailed.Code:
		return 0, tool.ErrorForCode(t.ErrorCode, new(failed+"topic authorization failure"))
	case t.ErrorCode == kerr.InvalidTopicException.Code:
		return 0, tool.ErrorForCode(t.ErrorCode, new(failed+"invalid topic `"+partition.Topic+"`"))
	case t.ErrorCode != 0 || i < 0:
		return 0, tool.ErrorForCode(cmp.Or(t.ErrorCode, kerr.UnknownTopicOrPartition.Code), nil)
	case t.Partitions[i].Leader < 0:
		return 0, tool.ErrorForCode(kerr.LeaderNotAvailable.Code, nil)
	}
	return t.Partitions[i].Leader, nil
}

// deleteOn sends one request to a leader. The partitions must be sorted.
func (s session) deleteOn(ctx context.Context, leader int32, partitions []tool.Partition, offsets map[tool.Partition]int64, ids map[string][16]byte) map[tool.Partition]deletion {
	req := &kmsg.DeleteRecordsRequest{TimeoutMillis: s.client.TimeoutMillis()}
	for i, partition := range partitions {
		if i == 0 || partitions[i-1].Topic != partition.Topic {
			req.Topics = append(req.Topics, kmsg.DeleteRecordsRequestTopic{Topic: partition.Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, admin.PinnedDeletion(ids[partition.Topic], partition.Number, offsets[partition]))
	}
	resp, err := req.RequestWith(ctx, s.client.Call("deleteRecords").To(leader).Once())
	if err != nil && tool.AsException(err).Class == tool.KafkaErrors+"DisconnectException" {
		err = tool.ErrorForCode(kerr.NetworkException.Code, new(tool.Message(err))) // retriable, because the leader may change
	}
	results := map[tool.Partition]deletion{}
	for _, partition := range partitions {
		results[partition] = deletion{err: cmp.Or(err, tool.Throw(tool.KafkaErrors+"ApiException", "The response from broker %d has no result for %s", leader, partition))}
	}
	for i := 0; err == nil && i < len(resp.Topics); i++ {
		for _, p := range resp.Topics[i].Partitions {
			results[tool.Partition{Topic: resp.Topics[i].Topic, Number: p.Partition}] = deletion{p.LowWatermark, tool.ErrorForCode(p.ErrorCode, nil)}
		}
	}
	return results
}
