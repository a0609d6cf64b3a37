// Command ledger puts a cluster under load, and verifies that it keeps what it has acknowledged.
//
//	ledger produce BROKERS FILE PARTITIONS TOPIC...
//	ledger verify BROKERS FILE PARTITIONS TOPIC...
//
// produce writes to each partition with acks=all until SIGTERM, and appends a line to FILE for each acknowledged record.
// verify fails unless the cluster serves each of these records at its offset, and no record twice. It may run while
// produce does.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	if len(os.Args) < 6 || os.Args[1] != "produce" && os.Args[1] != "verify" {
		log.Fatal("usage: ledger produce|verify BROKERS FILE PARTITIONS TOPIC...")
	}
	partitions, err := strconv.Atoi(os.Args[4])
	if err != nil {
		log.Fatal(err)
	}
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Args[2], ",")...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(250*time.Millisecond), kgo.UnknownTopicRetries(-1), kgo.MaxBufferedRecords(1_000_000), kgo.FetchMaxWait(200*time.Millisecond),
	)
	if err != nil {
		log.Fatal(err)
	}
	if os.Args[1] == "produce" {
		err = produce(client, os.Args[3], int32(partitions), os.Args[5:])
	} else {
		err = verify(client, os.Args[3], os.Args[5:])
	}
	if err != nil {
		log.Fatal(err)
	}
}

func lineOf(r *kgo.Record) string {
	return fmt.Sprintf("%s %d %d %s\n", r.Topic, r.Partition, r.Offset, r.Value)
}

func produce(client *kgo.Client, path string, partitions int32, topics []string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	done := func(r *kgo.Record, err error) {
		if err != nil {
			return // the cluster has promised nothing
		}
		if _, err := file.WriteString(lineOf(r)); err != nil {
			log.Fatal(err)
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	for run, n := time.Now().UnixNano(), 0; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		for _, topic := range topics {
			for p := range partitions {
				n++
				client.Produce(ctx, &kgo.Record{Topic: topic, Partition: p, Value: fmt.Appendf(nil, "%d-%d", run, n)}, done)
			}
		}
	}
	client.Close()
	return nil
}

func verify(client *kgo.Client, path string, topics []string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	missing, seen := map[string]bool{}, map[string]bool{}
	for line := range strings.Lines(string(data)) {
		if strings.HasSuffix(line, "\n") {
			missing[line] = true
		}
	}
	total := len(missing)
	if total == 0 {
		return errors.New("no record was acknowledged")
	}
	client.AddConsumeTopics(topics...)
	ctx, cancel := context.WithTimeout(context.Background(), 90*time.Second)
	defer cancel()
	for len(missing) > 0 && ctx.Err() == nil {
		for _, r := range client.PollFetches(ctx).Records() {
			if seen[string(r.Value)] {
				return fmt.Errorf("duplicate record: %s", lineOf(r))
			}
			seen[string(r.Value)] = true
			delete(missing, lineOf(r))
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("%d of %d acknowledged records cannot be read, such as %s", len(missing), total, slices.Min(slices.Collect(maps.Keys(missing))))
	}
	fmt.Println("verified", total, "acknowledged records")
	return nil
}
