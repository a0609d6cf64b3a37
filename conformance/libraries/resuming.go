//go:build linux

package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/conformance/diskcluster"
)

// In the events of this file, a group of each library reads a topic and stops. Records arrive, and the group resumes with
// auto.offset.reset=latest, so it skips them if it has lost its place. The group stops in both events, because most
// libraries look for new partitions only every five minutes, and some never do.

const (
	resumed      = "resumed" // the kind of topic; three replicas
	resumingName = "resuming"
	writerName   = "writer" // the suite itself

	// idleTime exceeds Kafka's default of offsets.retention.minutes.
	idleTime = 8 * 24 * time.Hour
	// frequentExpiry replaces a check every ten minutes.
	frequentExpiry = "offsets.retention.check.interval.ms=1000"
)

// addPartition adds the third partition to the topics.
func (r *run) addPartition() error {
	if err := r.readAndStop(partitions - 1); err != nil {
		return err
	}
	err := r.withClient(func(ctx context.Context, client *kgo.Client) error {
		responses, err := kadm.NewClient(client).UpdatePartitions(ctx, partitions, topicsOf(resumed)...)
		for _, response := range responses {
			if response.Err != kerr.InvalidPartitions { // an earlier attempt has added it
				err = errors.Join(err, response.Err)
			}
		}
		return err
	})
	if err := errors.Join(err, r.write(partitions, "unread"), r.awaitReplicas()); err != nil {
		return err
	}
	return r.resumeGroups()
}

// leaveGroupsIdle imitates idleTime by moving the times in __consumer_offsets back.
func (r *run) leaveGroupsIdle() error {
	began := time.Now()
	if err := errors.Join(r.readAndStop(partitions), r.write(partitions, "unread")); err != nil {
		return err
	}
	for _, n := range r.cluster {
		n.Stop(syscall.SIGTERM)
	}
	ended := time.Now()
	for _, n := range r.cluster {
		if err := ageOffsets(n, began, ended); err != nil {
			return err
		}
	}
	if err := errors.Join(r.cluster.Each((*diskcluster.Node).Start), r.electPreferredLeaders()); err != nil {
		return err
	}
	time.Sleep(5 * time.Second) // several checks for expired offsets
	return r.resumeGroups()
}

func (l library) resuming(role string) client { return l.client(role, resumingName, resumed) }

func resumingGroups() (names []string) {
	for _, l := range libraries {
		names = append(names, l.resuming("").name)
	}
	return names
}

// readAndStop creates the topics, and lets the groups read and commit their first records. It ends all clients.
func (r *run) readAndStop(count int32) error {
	if _, err := r.drain(); err != nil {
		return err
	}
	r.topics = append(r.topics, topicsOf(resumed)...)
	err := r.withClient(func(ctx context.Context, client *kgo.Client) error {
		responses, err := kadm.NewClient(client).CreateTopics(ctx, count, 3, nil, topicsOf(resumed)...)
		for _, response := range responses {
			if response.Err != kerr.TopicAlreadyExists {
				err = errors.Join(err, response.Err)
			}
		}
		return err
	})
	for _, l := range libraries {
		r.history.registerEnded(l.client("produce", writerName, resumed))
	}
	if err := errors.Join(err, r.awaitTopics(), r.write(count, "first")); err != nil {
		return err
	}
	r.startClients(func(l library, _ string) []client { return []client{l.resuming("consume")} }, "")
	if err := r.awaitCommits(); err != nil {
		return err
	}
	r.killPrograms()
	return r.removeMembers(resumingGroups()...)
}

// write appends ten records to each of the first count partitions of the topics.
func (r *run) write(count int32, label string) error {
	return r.withClient(func(ctx context.Context, client *kgo.Client) error {
		var records []*kgo.Record
		for _, l := range libraries {
			for i := range 10 * count {
				value := fmt.Sprintf("%s.%s:%s-%d-%d", l.name, writerName, label, time.Now().UnixNano(), i) // unique in each attempt
				records = append(records, &kgo.Record{Topic: l.topic(resumed), Partition: i % count, Value: []byte(value)})
			}
		}
		return client.ProduceSync(ctx, records...).FirstErr()
	}, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression())) // some libraries lack Snappy
}

// awaitCommits waits until each group has committed the end of its topic.
func (r *run) awaitCommits() error {
	return r.withClient(func(ctx context.Context, client *kgo.Client) error {
		admin := kadm.NewClient(client)
		ends, err := admin.ListEndOffsets(ctx, topicsOf(resumed)...)
		if err := errors.Join(err, ends.Error()); err != nil {
			return err
		}
		for _, l := range libraries {
			committed, err := admin.FetchOffsets(ctx, l.resuming("").name)
			if err != nil {
				return err
			}
			for p, end := range ends[l.topic(resumed)] {
				if o, _ := committed.Lookup(end.Topic, p); o.At != end.Offset {
					return fmt.Errorf("the group of %s has not committed offset %d of partition %d", l.name, end.Offset, p)
				}
			}
		}
		return nil
	})
}

// removeMembers saves the wait for the sessions of the killed members. Without names, it takes all groups.
func (r *run) removeMembers(names ...string) error {
	return r.withClient(func(ctx context.Context, client *kgo.Client) error {
		groups, err := kadm.NewClient(client).DescribeGroups(ctx, names...)
		for _, g := range groups {
			if g.State == "Empty" {
				continue
			}
			request := &kmsg.LeaveGroupRequest{Group: g.Group}
			for _, m := range g.Members {
				request.Members = append(request.Members, kmsg.LeaveGroupRequestMember{MemberID: m.MemberID})
			}
			_, leaveErr := request.RequestWith(ctx, client)
			err = errors.Join(err, leaveErr, fmt.Errorf("group %s is %s", g.Group, g.State))
		}
		return err
	})
}

// resumeGroups also starts producers, whose records reveal what a consumer has passed over.
func (r *run) resumeGroups() error {
	if err := r.startPrograms(); err != nil {
		return err
	}
	r.startClients(func(l library, _ string) []client {
		return []client{l.resuming("latest"), l.client("produce", "resumed-producer", resumed)}
	}, "")
	return nil
}

// ageOffsets moves the times between began and ended back in the records of a stopped node's __consumer_offsets.
func ageOffsets(n *diskcluster.Node, began, ended time.Time) error {
	moved := 0
	for p := range offsetsPartitions {
		for _, path := range n.Segments(fmt.Sprint("__consumer_offsets-", p)) {
			data, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			moved += ageBatches(data, began.UnixMilli(), ended.UnixMilli())
			if err := os.WriteFile(path, data, 0o644); err != nil {
				return err
			}
		}
	}
	if moved == 0 {
		return errors.New("__consumer_offsets has no recent commit")
	}
	return nil
}

// ageBatches returns how many times it has moved. The batches must not be compressed. Their own timestamps stay, so the
// indexes remain valid.
func ageBatches(data []byte, firstMs, lastMs int64) (moved int) {
	const lengthAt, lengthEnd, crcAt, crcEnd, headerSize = 8, 12, 17, 21, 61
	for len(data) >= headerSize {
		batch := data[:lengthEnd+binary.BigEndian.Uint32(data[lengthAt:])]
		if len(batch) < headerSize { // preallocated space
			break
		}
		for i := headerSize; i+8 <= len(batch); i++ {
			if ms := int64(binary.BigEndian.Uint64(batch[i:])); firstMs <= ms && ms <= lastMs {
				binary.BigEndian.PutUint64(batch[i:], uint64(ms-idleTime.Milliseconds()))
				moved++
			}
		}
		binary.BigEndian.PutUint32(batch[crcAt:], crc32.Checksum(batch[crcEnd:], crc32.MakeTable(crc32.Castagnoli)))
		data = data[len(batch):]
	}
	return moved
}
