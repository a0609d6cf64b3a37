package group

import (
	"context"
	"fmt"
	"testing"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A batchLog serves the same batches for every partition.
type batchLog struct {
	goldenLog
	batches []record.Batch
}

func (l *batchLog) Replay(_ context.Context, _ topic.Partition, visit func(record.Batch) error) error {
	for _, b := range l.batches {
		if err := visit(b); err != nil {
			return err
		}
	}
	return nil
}

// BenchmarkLoad loads a million offset commits into 50 shards: once as the offsets of 100,000 groups, and once as the
// uncompacted history of 1,000 groups.
func BenchmarkLoad(b *testing.B) {
	const shards, commitsPerShard, partitions = 50, 2000, 10
	for _, groups := range []int{100_000, 1000} {
		log := new(batchLog)
		for i := range commitsPerShard {
			builder := record.NewBuilder(record.BuilderOptions{})
			for p := range int32(partitions) {
				r := offsetRecord(fmt.Sprint("application-", i%(groups/shards)), "orders", p, &offset{offset: int64(i), topicID: uuid.UUID{1}})
				if err := builder.Append(record.Record{Offset: int64(p), Key: r.Key, Value: r.Value}); err != nil {
					b.Fatal(err)
				}
			}
			log.batches = append(log.batches, builder.Build())
		}
		b.Run(fmt.Sprint(groups, " groups"), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				c := New(Options{
					Config: DefaultConfig(), Log: log, Partitions: func() int32 { return shards }, Settings: defaultSettings,
					Metadata: func() *metadata.Image { return metadata.NewImage("") },
				})
				for p := range int32(shards) {
					c.Lead(p, 0)
					loaded, err := call(b.Context(), c, p, coordinator.Shared, func(s *Shard, _ *coordinator.Step, reply func(int)) { reply(len(s.groups)) })
					if err != nil || loaded != groups/shards {
						b.Fatal(loaded, err)
					}
				}
				c.Close()
			}
		})
	}
}
