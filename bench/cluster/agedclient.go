//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/bench/internal/agedlog"
	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A cursor is an offset in a partition.
type cursor struct {
	partition int32
	offset    int64
}

// The values of a fetch's isolation level.
const readUncommitted, readCommitted = 0, 1

// request sends a request and records its duration. Errors are not fatal, because agedLimit reports a killed broker.
func (a *agedNode) request(client *peer.Client, req kmsg.Request, version int16) (kmsg.Response, error) {
	began := time.Now()
	resp, err := client.Request(context.Background(), req, version)
	a.longest.observe(int64(time.Since(began)))
	return resp, err
}

// awaitEnd waits until each partition has a leader and a high watermark of at least end.
func (a *agedNode) awaitEnd(t agedTopic, end int64) error {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: t.name}}
	for p := range int32(t.partitions) {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: p, CurrentLeaderEpoch: -1, Timestamp: -1})
	}
	pending := func(p kmsg.ListOffsetsResponseTopicPartition) bool { return p.ErrorCode != 0 || p.Offset < end }
	for ; ; time.Sleep(100 * time.Millisecond) {
		resp, err := a.request(a.clients[1], req, 6)
		if err != nil || !slices.ContainsFunc(resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions, pending) {
			return err
		}
	}
}

// keyedBatch returns a batch with a value of 100 bytes. Its key does not occur in an agedlog.Log.
func keyedBatch() record.Batch {
	b := record.NewBuilder(record.BuilderOptions{})
	if err := b.Append(record.Record{Timestamp: time.Now().UnixMilli(), Key: []byte("new"), Value: make([]byte, 100)}); err != nil {
		panic("BUG: " + err.Error())
	}
	return b.Build()
}

// write produces a batch with acks=all and returns its offset.
func (a *agedNode) write(client *peer.Client, t agedTopic, partition int32, batch []byte) (int64, error) {
	resp, err := a.request(client, &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: t.name, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}},
	}}}, 9)
	if err != nil {
		return 0, fmt.Errorf("produce to %s-%d: %w", t.name, partition, err)
	}
	p := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	if p.ErrorCode != 0 || p.BaseOffset < t.End {
		return 0, fmt.Errorf("produce to %s-%d, which has %d records, returned offset %d and error %v", t.name, partition, t.End, p.BaseOffset, kerr.ErrorForCode(p.ErrorCode))
	}
	return p.BaseOffset, nil
}

// writeEach produces the batch to each partition, on 20 connections, and returns its offsets.
func (a *agedNode) writeEach(t agedTopic, batch []byte) ([]cursor, error) {
	const connections = 20
	written := t.at(0)
	err := firstError(connections, func(i int, client *peer.Client) (err error) {
		for p := i; p < t.partitions && err == nil; p += connections {
			written[p].offset, err = a.write(client, t, int32(p), batch)
		}
		return err
	})
	return written, err
}

// fetch sends one Fetch for up to size bytes of each partition, and the Java consumer's default of 50 MiB in total.
// The batches that it returns by partition are valid until the client's next request.
func (a *agedNode) fetch(client *peer.Client, t agedTopic, cursors []cursor, size int32, isolation int8) (map[int32][]byte, error) {
	req := kmsg.NewPtrFetchRequest()
	req.MinBytes, req.MaxBytes, req.MaxWaitMillis, req.IsolationLevel = 1, 50<<20, 500, isolation
	req.Topics = []kmsg.FetchRequestTopic{{Topic: t.name}}
	for _, c := range cursors {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = c.partition, c.offset, size
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	}
	resp, err := a.request(client, req, 12)
	if err == nil {
		err = kerr.ErrorForCode(resp.(*kmsg.FetchResponse).ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("fetch from %s: %w", t.name, err)
	}
	batches := map[int32][]byte{}
	for _, topic := range resp.(*kmsg.FetchResponse).Topics {
		for _, p := range topic.Partitions {
			if p.ErrorCode != 0 {
				return nil, fmt.Errorf("fetch from %s-%d: %w", t.name, p.Partition, kerr.ErrorForCode(p.ErrorCode))
			}
			batches[p.Partition] = p.RecordBatches
		}
	}
	return batches, nil
}

// poll fetches old records until a response has some, verifies them, and returns their size. It advances the cursors,
// and moves those that received records to the end, as the Java consumer does.
func (a *agedNode) poll(client *peer.Client, t agedTopic, cursors []cursor, size int32) (received int64, err error) {
	for received == 0 {
		batches, err := a.fetch(client, t, cursors, size, readUncommitted)
		if err != nil {
			return 0, err
		}
		var waiting, served []cursor
		for _, c := range cursors {
			next, err := t.log(c.partition).Verify(batches[c.partition], c.offset)
			switch {
			case err != nil:
				return 0, fmt.Errorf("topic %s: %w", t.name, err)
			case next == c.offset:
				waiting = append(waiting, c)
			default:
				served = append(served, cursor{c.partition, next % t.End})
				received += (next - c.offset) * agedlog.BatchSize
			}
		}
		copy(cursors, append(waiting, served...))
	}
	return received, nil
}

// firstError is together for functions that can fail.
func firstError(n int, f func(i int, client *peer.Client) error) error {
	errs := make([]error, n)
	together(n, func(i int, client *peer.Client) { errs[i] = f(i, client) })
	return cmp.Or(errs...)
}
