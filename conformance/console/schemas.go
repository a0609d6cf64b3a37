package main

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/schema"
)

// seedSchemas fills the built-in registry, and creates a topic with Avro records.
func seedSchemas(ctx context.Context, address string) error {
	kafka, err := connect(ctx, address)
	if err != nil {
		return err
	}
	defer kafka.Close()
	client := admin.NewClient(kafka)
	registry := client.Registry()
	const shipment = `{"type":"record","name":"Shipment","namespace":"shop","fields":[{"name":"order","type":"long"},{"name":"to","type":"Address"},%s]}`
	references := []schema.Reference{{Name: "shop.Address", Subject: "shop.Address", Version: 1}}
	for _, s := range []schemas.Schema{
		{Subject: "shop.Address", Text: `{"type":"record","name":"Address","namespace":"shop","fields":[{"name":"city","type":"string"}]}`},
		{Subject: "shipments-value", Text: fmt.Sprintf(shipment, `{"name":"grams","type":"int"}`), References: references},
		{Subject: "shipments-value", Text: fmt.Sprintf(shipment, `{"name":"grams","type":"long"},{"name":"carrier","type":"string","default":""}`), References: references},
		{Subject: "shipments-key", Text: `"string"`},
		{Subject: ":.staging:payments-value", Type: schema.Protobuf, Text: `syntax = "proto3"; message Payment { int64 cents = 1; }`},
		{Subject: hostileName, Type: schema.JSON, Text: fmt.Sprintf(`{"description":%q}`, hostileName)},
	} {
		if _, err := registry.Register(ctx, &s, false); err != nil {
			return fmt.Errorf("subject %q: %w", s.Subject, err)
		}
	}
	deletion, err := registry.PlanDeletion(ctx, "shipments-key", false)
	if err != nil {
		return err
	}
	if err := registry.Delete(ctx, deletion); err != nil {
		return err
	}
	if _, err := client.CreateTopics(ctx, admin.CreateOptions{Partitions: 1, ReplicationFactor: -1}, "shipments"); err != nil {
		return err
	}
	encoder, err := registry.Encoder(ctx, "shipments-value", schemas.Latest, "")
	if err != nil {
		return err
	}
	value, err := encoder.Encode([]byte(`{"order":1001,"to":{"city":"Brno"},"grams":750,"carrier":"post"}`))
	if err != nil {
		return err
	}
	return kafka.ProduceSync(ctx, &kgo.Record{Topic: "shipments", Value: value}).FirstErr()
}
