package main

import (
	"log"
	"os"

	"github.com/IBM/sarama"
	kafkasasl "github.com/segmentio/kafka-go/sasl"
	kafkascram "github.com/segmentio/kafka-go/sasl/scram"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	xdg "github.com/xdg-go/scram"
)

// The credential for SCRAM-SHA-256. Without a user, the clients do not authenticate.
var user, password = os.Getenv("SCRAM_USER"), os.Getenv("SCRAM_PASSWORD")

func franzScram() []kgo.Opt {
	if user == "" {
		return nil
	}
	return []kgo.Opt{kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism())}
}

func kafkaGoScram() kafkasasl.Mechanism {
	mechanism, err := kafkascram.Mechanism(kafkascram.SHA256, user, password)
	if err != nil {
		log.Fatal(err)
	}
	return mechanism
}

func newSaramaConfig() *sarama.Config {
	config := sarama.NewConfig()
	s := &config.Net.SASL
	s.Enable, s.Mechanism, s.User, s.Password = user != "", sarama.SASLTypeSCRAMSHA256, user, password
	s.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &saramaScram{} }
	return config
}

type saramaScram struct{ *xdg.ClientConversation }

func (s *saramaScram) Begin(user, password, authorizationID string) error {
	client, err := xdg.SHA256.NewClient(user, password, authorizationID)
	if err == nil {
		s.ClientConversation = client.NewConversation()
	}
	return err
}
