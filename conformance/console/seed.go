package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

func connect(ctx context.Context, address string, opts ...kgo.Opt) (*kgo.Client, error) {
	return admin.Brokers{Addresses: []string{address}}.Open(ctx, append(opts, kgo.ProducerBatchCompression(kgo.NoCompression()))...)
}

// seed fills an empty cluster, which must have an authorizer.
func seed(ctx context.Context, address string) error {
	kafka, err := connect(ctx, address, kgo.ProducerBatchMaxBytesFn(func(topic string) int32 {
		if topic == "hostile" {
			return 16 << 20
		}
		return 16 << 10
	}))
	if err != nil {
		return err
	}
	defer kafka.Close()
	for _, step := range []func(context.Context, *kgo.Client) error{seedTopics, seedGroups, seedSecurity} {
		if err := step(ctx, kafka); err != nil {
			return err
		}
	}
	return seedTransactions(ctx, address)
}

func seedTopics(ctx context.Context, kafka *kgo.Client) error {
	client, s := admin.NewClient(kafka), newShop(1)
	cluster, err := client.DescribeCluster(ctx)
	if err != nil {
		return err
	}
	records := append(hostileRecords("hostile"), deadLetter("payments-dlt"))
	for _, t := range []struct {
		name       string
		partitions int32
		records    int
		configs    map[string]string
	}{
		{"orders", 6, 100_000, map[string]string{"retention.ms": "604800000", "segment.bytes": "1048576"}},
		{"payments", 3, 8000, nil},
		{"customers", 2, 3000, map[string]string{"cleanup.policy": "compact"}},
		{"page-views", 12, 20_000, map[string]string{"retention.ms": "2592000000"}},
		{"orders.dead-letters", 1, 0, nil},
		{"payments-dlt", 1, 0, nil},
		{"hostile", 1, 0, map[string]string{"max.message.bytes": "16777216"}},
	} {
		o := admin.CreateOptions{Partitions: t.partitions, ReplicationFactor: int16(min(len(cluster.Nodes), 3)), Configs: t.configs}
		if _, err := client.CreateTopics(ctx, o, t.name); err != nil {
			return err
		}
		const span = 5 * 24 * time.Hour
		for i, start := 0, time.Now().Add(-span); i < t.records; i++ {
			records = append(records, s.record(t.name, start.Add(span/time.Duration(t.records)*time.Duration(i))))
		}
	}
	if _, err := client.CreateTopics(ctx, admin.CreateOptions{Partitions: 2, ReplicationFactor: -1}, "returns-2019"); err != nil {
		return err
	}
	if _, err := client.DeleteTopics(ctx, "returns-2019"); err != nil {
		return err
	}
	return kafka.ProduceSync(ctx, records...).FirstErr()
}

// seedGroups commits offsets for groups that have read a part of their topics.
func seedGroups(ctx context.Context, kafka *kgo.Client) error {
	adm := kadm.NewClient(kafka)
	for _, g := range []struct {
		id, topic string
		percent   int64
	}{{"billing", "orders", 100}, {"warehouse-export", "orders", 62}, {"fraud-check", "payments", 97}, {hostileName, "hostile", 50}} {
		ends, err := adm.ListEndOffsets(ctx, g.topic)
		if err != nil {
			return err
		}
		var offsets kadm.Offsets
		ends.Each(func(o kadm.ListedOffset) { offsets.AddOffset(o.Topic, o.Partition, o.Offset*g.percent/100, -1) })
		if err := adm.CommitAllOffsets(ctx, g.id, offsets); err != nil {
			return fmt.Errorf("group %q: %w", g.id, err)
		}
	}
	return nil
}

func seedSecurity(ctx context.Context, kafka *kgo.Client) error {
	client := admin.NewClient(kafka)
	var errs []error
	for _, user := range []string{"billing", "checkout"} {
		_, err := client.SetPassword(ctx, user, security.Hide("example"), []scram.Mechanism{scram.SHA512}, scram.IterationsMin)
		errs = append(errs, err)
	}
	for _, a := range [][3]string{
		{"billing", "read,describe", "topic:orders"}, {"billing", "read", "group:billing*"}, {"checkout", "write", "topic:orders"}, {hostileName, "read", "topic:hostile"},
	} {
		bindings, err := admin.ParseBindings("User:"+a[0], a[1], a[2])
		errs = append(errs, err)
		for _, b := range bindings {
			b.Host, b.Permission = acl.Wildcard, acl.Allow
			errs = append(errs, client.AddACL(ctx, b))
		}
	}
	for _, entity := range []admin.QuotaEntity{{{Type: "user", Name: new("checkout")}}, {{Type: "client-id", Name: new(hostileName)}}} {
		plan, err := client.PlanQuotas(ctx, entity, []admin.QuotaValue{{Key: "producer_byte_rate", Value: 10 << 20}}, nil)
		if err == nil {
			err = client.AlterQuotas(ctx, plan)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// seedTransactions commits one transaction, aborts one, and leaves one open.
func seedTransactions(ctx context.Context, address string) error {
	s := newShop(2)
	for i, id := range []string{"checkout-1", "checkout-2", "refunds"} {
		kafka, err := connect(ctx, address, kgo.TransactionalID(id), kgo.TransactionTimeout(15*time.Minute))
		if err != nil {
			return err
		}
		defer kafka.Close()
		if err := kafka.BeginTransaction(); err != nil {
			return err
		}
		for range 10 {
			if err := kafka.ProduceSync(ctx, s.record("payments", time.Now())).FirstErr(); err != nil {
				return err
			}
		}
		if id != "refunds" {
			if err := kafka.EndTransaction(ctx, kgo.TransactionEndTry(i == 0)); err != nil {
				return err
			}
		}
	}
	return nil
}
