package broker

import "github.com/gregor-kafka/gregor/internal/inspect"

// newInspector returns the component that describes this broker's partitions for the console and `gregor explain`.
func (b *Broker) newInspector() *inspect.Inspector {
	o := inspect.Options{Replicas: b.replicas, Logs: b.logs, Cleaner: b.cleaner, Now: b.env.Now, Random: b.env.Random("keys of the inspector"), Logger: b.logger}
	if b.tier != nil {
		o.Tier, o.RemoteReads = b.tier.manager, b.remoteReadHealth
	}
	return inspect.New(o)
}
