package registrynode

import (
	"context"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/registrystate"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// AppendValidated appends records that the broker itself writes to a user's topic, with the topic's schema validation.
func (n *Node) AppendValidated(ctx context.Context, p *replica.Partition, set []byte, o replica.AppendOptions) (commitlog.AppendInfo, error) {
	return api.AppendValidated(ctx, n.Registry(), p, set, o)
}

// unvalidatedReplicas reports the brokers that cannot validate records, but have a replica of a topic that requires it. The controller
// prevents that only for brokers that have registered before validation was turned on.
func unvalidatedReplicas(img *metadata.Image) (list []problem.Problem) {
	for _, b := range img.Brokers() {
		if registrystate.HasRegistry(b) {
			continue
		}
		var names []string
		hosts := func(p *metadata.Partition) bool { return slices.Contains(p.Replicas, b.ID) }
		for t := range img.Topics() {
			if config.SchemaValidationKey(img.TopicConfigs(t.Name)) != "" && slices.ContainsFunc(t.Partitions, hosts) {
				names = append(names, t.Name)
			}
		}
		if len(names) > 0 {
			cause := fmt.Sprintf("broker %d does not validate records, because it runs Apache Kafka or a gregor without the registry, but has "+
				"replicas of topics with schema validation: %d, the first is %s", b.ID, len(names), slices.Min(names))
			list = append(list, problem.RecordsUnvalidated.New(cause, "move those replicas to other brokers, or remove the topics' configs for validation"))
		}
	}
	return list
}
