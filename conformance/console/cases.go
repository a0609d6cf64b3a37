package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// firstTime is the timestamp of the first records in ev and readings.
var firstTime = time.Date(2027, time.January, 7, 0, 0, 0, 0, time.UTC)

// seedCases creates topics that traffic leaves alone, so that pages.json can name their offsets, times and counts.
func seedCases(ctx context.Context, address string) error {
	kafka, err := connect(ctx, address, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer kafka.Close()
	for topic, partitions := range map[string]int32{"ev": 2, "readings": 1, "transfers": 1, "arrivals": 1, "bursts": 2} {
		o := admin.CreateOptions{Partitions: partitions, ReplicationFactor: -1, Configs: map[string]string{"retention.ms": "-1"}}
		if _, err := admin.NewClient(kafka).CreateTopics(ctx, o, topic); err != nil {
			return err
		}
	}
	var records []*kgo.Record
	for i := range 144 {
		at := firstTime.Add(time.Duration(i) * 20 * time.Minute)
		records = append(records, &kgo.Record{Topic: "ev", Timestamp: at, Value: []byte(at.Format("written Jan 2 15:04 UTC"))})
	}
	for i := range 60_000 {
		at := firstTime.Add(time.Duration(i) * 100 * time.Millisecond)
		records = append(records, &kgo.Record{Topic: "readings", Timestamp: at, Value: fmt.Appendf(nil, `{"serial":%d,"sensor":%d}`, i, i%150)})
	}
	if err := kafka.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	var offsets kadm.Offsets // none for ev-1
	offsets.AddOffset("ev", 0, 10, -1)
	if err := kadm.NewClient(kafka).CommitAllOffsets(ctx, "ev-reader", offsets); err != nil {
		return err
	}
	return seedTransfers(ctx, address)
}

// seedTransfers writes an aborted record at offset 0, and a committed one at offset 2.
func seedTransfers(ctx context.Context, address string) error {
	kafka, err := connect(ctx, address, kgo.TransactionalID("bank"))
	if err != nil {
		return err
	}
	defer kafka.Close()
	for _, value := range []string{"rolled back", "booked"} {
		if err := kafka.BeginTransaction(); err != nil {
			return err
		}
		if err := kafka.ProduceSync(ctx, &kgo.Record{Topic: "transfers", Value: []byte(value)}).FirstErr(); err != nil {
			return err
		}
		if err := kafka.EndTransaction(ctx, value == "booked"); err != nil {
			return err
		}
	}
	return nil
}

// burst writes 1,300 records to one partition, which is more than a tail shows. Each is older than the one before it,
// so no range of times starts with the first and contains the others.
func burst(ctx context.Context, address string) error {
	kafka, err := connect(ctx, address, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ManualFlushing()) // one batch
	if err != nil {
		return err
	}
	defer kafka.Close()
	result := kgo.AbortingFirstErrPromise(kafka)
	for i, now := 0, time.Now(); i < 1300; i++ {
		r := &kgo.Record{Topic: "bursts", Timestamp: now.Add(-time.Duration(i) * time.Second), Value: fmt.Appendf(nil, "burst #%04d", i)}
		kafka.Produce(ctx, r, result.Promise())
	}
	return cmp.Or(kafka.Flush(ctx), result.Err())
}
