package main

import (
	"context"

	"github.com/IBM/sarama"
)

type saramaLibrary struct{}

func (saramaLibrary) produce(c *client) error {
	config := newSaramaConfig()
	config.ClientID = c.name
	config.Producer.Return.Successes = true
	config.Producer.Partitioner = sarama.NewManualPartitioner
	if c.role != "produce" {
		config.Producer.Idempotent = true
		config.Producer.RequiredAcks = sarama.WaitForAll
		config.Net.MaxOpenRequests = 1
	}
	if c.role == "transact" {
		config.Producer.Transaction.ID = c.name
	}
	producer, err := sarama.NewSyncProducer(c.brokers, config)
	if err != nil {
		return err
	}
	defer producer.Close()
	send := func(partition int32, value string) error {
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: c.topics[0], Partition: partition, Value: sarama.StringEncoder(value)})
		return err
	}
	if c.role != "transact" {
		return c.sendForever(send)
	}
	return c.transactForever(send, producer.BeginTxn, producer.CommitTxn, producer.AbortTxn)
}

func (saramaLibrary) consume(c *client) error {
	config := newSaramaConfig()
	config.ClientID = c.name
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	switch c.role {
	case "rack":
		config.RackID = rack
	case "committed":
		config.Consumer.IsolationLevel = sarama.ReadCommitted
	case "latest":
		config.Consumer.Offsets.Initial = sarama.OffsetNewest
	}
	group, err := sarama.NewConsumerGroup(c.brokers, c.name, config)
	if err != nil {
		return err
	}
	defer group.Close()
	for { // as in sarama's example: Consume returns at each rebalance, and an error ends the application
		if err := group.Consume(context.Background(), c.topics, saramaHandler{c}); err != nil {
			return err
		}
	}
}

type saramaHandler struct{ *client }

func (saramaHandler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (saramaHandler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (h saramaHandler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		h.reportRead(m.Topic, m.Partition, m.Offset, m.Value)
		session.MarkMessage(m, "")
	}
	return nil
}
