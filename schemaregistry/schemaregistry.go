// Package schemaregistry adds a schema registry with Confluent's API to a broker in a Go program or test. It is a package of its own,
// so that programs without a registry do not link the parsers for Avro, Protobuf and JSON Schema.
//
//	b := gregortest.NewBroker(t, schemaregistry.Listen("127.0.0.1:0"))
//	url := b.RegistryURL()
//
// See docs/schema-registry.md in the repository.
package schemaregistry

import (
	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/registry"
)

// Listen returns a function that makes a broker serve the registry on a host:port, where the port 0 picks a free one. Apply it to the
// [gregor.Options], or pass it to gregortest as an option.
//
// An empty address leaves the listener to the key gregor.registry.listener. Without one, the broker still validates records, and
// takes part in the registry of other brokers.
func Listen(address string) func(*gregor.Options) {
	return func(o *gregor.Options) {
		var process broker.Process
		if o.Process != nil {
			process = *o.Process
		}
		process.Registry, o.Process = registry.New, &process
		if address != "" {
			o.Set = append(o.Set, config.RegistryListenerKey+"="+address)
		}
	}
}
