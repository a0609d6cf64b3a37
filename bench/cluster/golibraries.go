//go:build linux

package main

import (
	"context"
	"log"
	"slices"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A goClient has the common part of the libraries that run in this process. They need an order with a rate and a number of
// partitions, and ignore its codecs.
type goClient struct {
	ctx  context.Context
	site *clientSite
	observer
}

// pace calls send for each record of an order when it is due.
func (g goClient) pace(o order, send func(partition int32, due time.Time, value []byte)) {
	began := time.Now()
	for i := 0; i < o.count && g.ctx.Err() == nil; i++ {
		due := began.Add(time.Duration(i) * time.Second / time.Duration(o.rate))
		time.Sleep(time.Until(due))
		send(int32(i%o.partitions), due, eventValue(due, g.site.events[i%len(g.site.events)]))
	}
}

type franzClient struct {
	goClient
	opts []kgo.Opt
}

func franzWith(opts ...kgo.Opt) library {
	return func(ctx context.Context, s *clientSite, o observer) client {
		return franzClient{goClient{ctx, s, o}, slices.Clip(opts)}
	}
}

func (s *clientSite) connectFranz(opts ...kgo.Opt) *kgo.Client {
	if s.tls != nil {
		opts = append(opts, kgo.DialTLSConfig(s.tls))
	}
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(s.servers...))...)
	s.must(err)
	return c
}

func (f franzClient) produce(o order) {
	producer := f.site.connectFranz(append(f.opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	f.site.running.Go(func() {
		defer producer.Close()
		f.pace(o, func(partition int32, due time.Time, value []byte) {
			producer.Produce(f.ctx, &kgo.Record{Topic: o.topic, Partition: partition, Value: value}, func(_ *kgo.Record, err error) {
				if err == nil {
					f.produced(o.topic, partition, time.Since(due))
				} else if f.ctx.Err() == nil {
					log.Printf("franz-go producer: %v", err)
				}
			})
		})
		<-f.ctx.Done()
	})
}

func (f franzClient) consume(group string, topics ...string) {
	consumer := f.site.connectFranz(append(f.opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topics...), kgo.WithContext(f.ctx))...)
	f.site.running.Go(func() {
		defer consumer.Close()
		for f.ctx.Err() == nil {
			consumer.PollFetches(f.ctx).EachRecord(func(r *kgo.Record) { f.consumed(r.Topic, r.Partition, time.Since(dueOf(r.Value))) })
		}
	})
}

type saramaClient struct {
	goClient
	timeout time.Duration // for connecting and reading; 0 leaves the defaults
}

func saramaWith(timeout time.Duration) library {
	return func(ctx context.Context, s *clientSite, o observer) client {
		return saramaClient{goClient{ctx, s, o}, timeout}
	}
}

func (s saramaClient) config() *sarama.Config {
	c := sarama.NewConfig()
	c.Net.TLS.Enable, c.Net.TLS.Config = s.site.tls != nil, s.site.tls
	c.Producer.Partitioner, c.Producer.Return.Successes, c.Producer.Return.Errors = sarama.NewManualPartitioner, true, false
	if s.timeout > 0 {
		c.Net.DialTimeout, c.Net.ReadTimeout, c.Net.WriteTimeout = s.timeout, s.timeout, s.timeout
	}
	return c
}

func (s saramaClient) produce(o order) {
	producer, err := sarama.NewAsyncProducer(s.site.servers, s.config())
	s.site.must(err)
	s.site.running.Go(func() {
		for m := range producer.Successes() {
			s.produced(o.topic, m.Partition, time.Since(m.Metadata.(time.Time)))
		}
	})
	s.site.running.Go(func() {
		defer producer.AsyncClose()
		s.pace(o, func(partition int32, due time.Time, value []byte) {
			producer.Input() <- &sarama.ProducerMessage{Topic: o.topic, Partition: partition, Value: sarama.ByteEncoder(value), Metadata: due}
		})
	})
}

func (s saramaClient) consume(group string, topics ...string) {
	consumer, err := sarama.NewConsumerGroup(s.site.servers, group, s.config())
	s.site.must(err)
	s.site.running.Go(func() {
		defer consumer.Close()
		for s.ctx.Err() == nil {
			if err := consumer.Consume(s.ctx, topics, s); err != nil && s.ctx.Err() == nil {
				log.Printf("sarama consumer: %v", err)
			}
		}
	})
}

// Setup implements sarama.ConsumerGroupHandler.
func (saramaClient) Setup(sarama.ConsumerGroupSession) error { return nil }

// Cleanup implements sarama.ConsumerGroupHandler.
func (saramaClient) Cleanup(sarama.ConsumerGroupSession) error { return nil }

// ConsumeClaim implements sarama.ConsumerGroupHandler.
func (s saramaClient) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		s.consumed(m.Topic, m.Partition, time.Since(dueOf(m.Value)))
		session.MarkMessage(m, "")
	}
	return nil
}
