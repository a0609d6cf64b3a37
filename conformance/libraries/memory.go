//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	batches "github.com/gregor-kafka/gregor/internal/storage/record"
)

// In the events of this file, the brokers reject new clients for a time. gregor does so because its memory for one kind of
// state is full (docs/limits.md). Kafka has no such limit, so its events cause the same errors in other ways.

const (
	// smallHeap is quick to fill, and has room for the connections of all clients.
	smallHeap = "GOMEMLIMIT=48MiB"
	// fewConnections makes Kafka close a new connection, as gregor does. With max.connections it would not accept it.
	fewConnections = "max.connections.per.ip=500"

	// rejectionTime outlasts the timeout of a transaction (60 s), and the retries of the libraries that count them.
	rejectionTime = 80 * time.Second
	newSuffix     = "-new" // of the clients that start during an event

	// newTransactions is the kind of topic for their transactions. KafkaJS delivers aborted records if two producers share
	// a partition, because it expects a Fetch response to list aborted transactions by first offset, and not by marker.
	newTransactions = transactions + newSuffix

	floodName  = "flood"
	floodWidth = 60 // concurrent requests, which reach each broker with each size of group
	spareID    = 4  // a broker that is registered and stopped
)

// startWhileRejected starts new clients, and verifies that the brokers hold up at least one of each library. The earlier
// clients must work meanwhile.
func (r *run) startWhileRejected() error {
	r.startClients(func(l library, suffix string) []client {
		all := append(l.producers(suffix), l.consumers(suffix)...)
		for _, c := range all {
			if r.event.fillsMemory && c.topics[0] == l.topic(transactions) {
				c.topics[0] = l.topic(newTransactions)
			}
		}
		return all
	}, newSuffix)
	end := time.After(rejectionTime)
	time.Sleep(rejectionTime / 8)
	r.history.mark()
	r.await(patience, func(c *report) string {
		if strings.HasSuffix(c.name, newSuffix) {
			return ""
		}
		return works(c)
	})
	<-end
	heldUp := map[string]bool{}
	r.history.eachRunning(func(c *report) {
		if len(c.acked)+len(c.read) == 0 {
			heldUp[c.library] = true
		}
	})
	for _, l := range libraries {
		if !heldUp[l.name] && !l.plainOnly { // which has no producer with an ID
			return fmt.Errorf("the brokers have served all new clients of %s", l.name)
		}
	}
	return nil
}

// flood calls add until the brokers reject a whole round of calls, and then starts the new clients. It continues to call
// add, which takes any room that becomes free. add(i) reports whether the brokers have rejected it for lack of room.
func (r *run) flood(add func(i int) (rejected bool, err error)) error {
	next := 0
	for end := time.Now().Add(startupPatience); ; {
		rejected, failures := make([]bool, floodWidth), make([]error, floodWidth)
		var round sync.WaitGroup
		for i := range floodWidth {
			round.Go(func() { rejected[i], failures[i] = add(next + i) })
		}
		round.Wait()
		next += floodWidth
		if !slices.Contains(rejected, false) {
			break
		}
		if time.Now().After(end) {
			return errors.Join(fmt.Errorf("the brokers are not full after %d requests", next), cmp.Or(failures...))
		}
	}
	log.Printf("%v: the brokers are full after %d requests", r.cell, next)
	done := make(chan error)
	go func() { done <- r.startWhileRejected() }()
	for ; ; next++ {
		select {
		case err := <-done:
			return err
		case <-time.After(50 * time.Millisecond):
			add(next) // startWhileRejected notices if this has no effect
		}
	}
}

// floodTopic creates a topic, and floods the brokers with requests for it. The client does not retry them.
func (r *run) floodTopic(count int32, add func(*kgo.Client, kadm.TopicDetail, int) (bool, error)) error {
	var topic kadm.TopicDetail
	err := r.withClient(func(ctx context.Context, client *kgo.Client) error {
		admin := kadm.NewClient(client)
		if _, err := admin.CreateTopic(ctx, count, 3, nil, floodName); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
		topics, err := admin.ListTopics(ctx, floodName)
		topic = topics[floodName]
		return errors.Join(err, topic.Err)
	})
	if err != nil {
		return err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(r.cluster.Addresses()...), kgo.ClientID(floodName), kgo.RequestRetries(0))
	if err != nil {
		return err
	}
	defer client.Close()
	return r.flood(func(i int) (bool, error) { return add(client, topic, i) })
}

// fillGroups commits offsets for new groups, and finally deletes those. Large groups fill the memory quickly, and small
// ones take the rest.
func (r *run) fillGroups() error {
	const largeOffsets = 10
	err := r.floodTopic(largeOffsets, func(client *kgo.Client, topic kadm.TopicDetail, i int) (bool, error) {
		offsets := []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}}
		for p := int32(1); p < largeOffsets && i%2 == 0; p++ {
			offsets = append(offsets, kmsg.OffsetCommitRequestTopicPartition{Partition: p, LeaderEpoch: -1, Metadata: new(strings.Repeat("x", 4000))})
		}
		request := kmsg.NewPtrOffsetCommitRequest()
		request.Group = fmt.Sprint(floodName, i)
		request.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: floodName, TopicID: topic.ID, Partitions: offsets}}
		response, err := request.RequestWith(context.Background(), client)
		if err == nil {
			err = kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
		}
		return errors.Is(err, kerr.CoordinatorNotAvailable), err
	})
	return errors.Join(err, r.command("groups", "delete", "--regex", floodName+".*", "--yes"))
}

// fillProducers writes one batch with each new producer ID to the partitions of one leader, and finally deletes their topic.
func (r *run) fillProducers() error {
	err := r.floodTopic(300, func(client *kgo.Client, topic kadm.TopicDetail, i int) (bool, error) {
		producer, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(context.Background(), client)
		if err == nil {
			err = kerr.ErrorForCode(producer.ErrorCode)
		}
		if err != nil {
			return false, err
		}
		builder := batches.NewBuilder(batches.BuilderOptions{Producer: &batches.Producer{ID: producer.ProducerID}})
		if err := builder.Append(batches.Record{Timestamp: time.Now().UnixMilli()}); err != nil {
			return false, err
		}
		batch, leader := builder.Build(), r.cluster[i%len(r.cluster)].ID
		written := kmsg.ProduceRequestTopic{Topic: floodName, TopicID: topic.ID}
		for _, p := range topic.Partitions {
			if p.Leader == leader {
				written.Partitions = append(written.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p.Partition, Records: batch})
			}
		}
		request := kmsg.NewPtrProduceRequest()
		request.Topics = []kmsg.ProduceRequestTopic{written}
		response, err := request.RequestWith(context.Background(), client.Broker(int(leader)))
		if err != nil {
			return false, err
		}
		err = kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
		return err == kerr.NotEnoughReplicas, err
	})
	return errors.Join(err, r.command("topics", "delete", floodName, "--yes"))
}

// fillConnections opens connections that fetch once, as those of consumers do, and finally closes them.
func (r *run) fillConnections() error {
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Version = 4
	request := kmsg.NewRequestFormatter(kmsg.FormatterClientID(floodName)).AppendRequest(nil, fetch, 0)
	var mu sync.Mutex // guards open
	var open []net.Conn
	defer func() {
		for _, c := range open {
			c.Close()
		}
	}()
	return r.flood(func(i int) (bool, error) {
		c, err := net.Dial("tcp", r.cluster[i%len(r.cluster)].Address)
		if err != nil {
			return false, err
		}
		c.SetDeadline(time.Now().Add(patience))
		c.Write(request) // if it fails, so does the read
		if _, err := c.Read(make([]byte, 1)); err != nil {
			c.Close()
			return true, err
		}
		mu.Lock()
		defer mu.Unlock()
		open = append(open, c)
		return false, nil
	})
}

// loseCoordinators leaves the groups without a coordinator, and stops no broker that the clients know: the only replicas of
// __consumer_offsets are on the spare broker. With too few in-sync replicas, Kafka would still accept a JoinGroup.
func (r *run) loseCoordinators() error {
	spare := r.nodes[spareID-1]
	if err := spare.Start(); err != nil {
		return err
	}
	var toSpare kadm.AlterPartitionAssignmentsReq
	for p := range int32(offsetsPartitions) {
		toSpare.Assign("__consumer_offsets", p, []int32{spareID})
	}
	if err := r.assign(toSpare); err != nil {
		return err
	}
	spare.Stop(syscall.SIGTERM)
	return errors.Join(r.startWhileRejected(), spare.Start())
}

// lackReplicas leaves the clients' topics with too few in-sync replicas, without stopping a broker that the clients know: it
// begins to add a replica on the spare broker, and requires all replicas.
func (r *run) lackReplicas() error {
	var add, cancel kadm.AlterPartitionAssignmentsReq
	err := r.withClient(func(ctx context.Context, client *kgo.Client) error {
		admin := kadm.NewClient(client)
		topics, err := admin.ListTopics(ctx, allTopics...)
		if err != nil {
			return err
		}
		topics.EachPartition(func(p kadm.PartitionDetail) {
			cancel.CancelAssign(p.Topic, p.Partition)
			if !slices.Contains(p.Replicas, spareID) { // an earlier attempt may have added it
				add.Assign(p.Topic, p.Partition, append(p.Replicas, spareID))
			}
		})
		responses, err := admin.AlterPartitionAssignments(ctx, add)
		return errors.Join(err, responses.Error(), alterTopics(ctx, client, "min.insync.replicas", "4", allTopics))
	})
	if err != nil {
		return err
	}
	return errors.Join(r.startWhileRejected(), r.withClient(func(ctx context.Context, client *kgo.Client) error {
		_, err := kadm.NewClient(client).AlterPartitionAssignments(ctx, cancel) // resume verifies the replicas
		return errors.Join(err, alterTopics(ctx, client, "min.insync.replicas", "2", allTopics))
	}))
}
