package main

import (
	"context"

	"github.com/segmentio/kafka-go"
)

type kafkaGo struct{}

// produce changes two defaults: a Writer would ask for no acknowledgement, and would hold each record back for a second.
//
// kafka-go has no idempotent producer, but its consumers read what others have written with one.
func (kafkaGo) produce(c *client) error {
	if c.role == "idempotent" {
		return franzGo{}.produce(c)
	}
	writer := &kafka.Writer{
		Addr:         kafka.TCP(c.brokers...),
		Topic:        c.topics[0],
		Balancer:     kafka.BalancerFunc(func(m kafka.Message, _ ...int) int { return m.WriterData.(int) }),
		RequiredAcks: kafka.RequireAll,
		BatchSize:    1,
	}
	if user != "" {
		writer.Transport = &kafka.Transport{SASL: kafkaGoScram()}
	}
	defer writer.Close()
	return c.sendForever(func(partition int32, value string) error {
		return writer.WriteMessages(context.Background(), kafka.Message{Value: []byte(value), WriterData: int(partition)})
	})
}

func (kafkaGo) consume(c *client) error {
	config := kafka.ReaderConfig{Brokers: c.brokers, GroupID: c.name, GroupTopics: c.topics}
	if c.role == "latest" {
		config.StartOffset = kafka.LastOffset
	}
	if user != "" {
		dialer := *kafka.DefaultDialer
		dialer.SASLMechanism = kafkaGoScram()
		config.Dialer = &dialer
	}
	reader := kafka.NewReader(config)
	defer reader.Close()
	ctx := context.Background()
	for {
		m, err := reader.FetchMessage(ctx)
		if err != nil {
			return err
		}
		c.reportRead(m.Topic, int32(m.Partition), m.Offset, m.Value)
		if err := reader.CommitMessages(ctx, m); err != nil {
			c.report("failed", err)
		}
	}
}
