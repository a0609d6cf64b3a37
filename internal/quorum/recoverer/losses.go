package recoverer

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/registrystate"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// lossesMax limits the items that a plan names for one branch.
const lossesMax = 100

// losses names what users have put into the other images and kept lacks, topics and configs first. sets names the other
// configs that only kept has. Neither includes a secret.
func losses(kept *metadata.Image, others []*metadata.Image) (loses, sets []string) {
	var topics, configs, settings []string
	for _, other := range others {
		deleting, harmless := extraConfigs(kept, other)
		configs = slices.Concat(configs, lostConfigs(kept, other), deleting)
		sets = append(sets, harmless...)
		topics = append(topics, lostTopics(kept, other)...)
		settings = append(settings, lostSettings(kept, other)...)
	}
	return abridge(topics, configs, settings), abridge(sets)
}

// abridge sorts each list, joins them without duplicates, and applies lossesMax.
func abridge(lists ...[]string) []string {
	all := []string{}
	for _, list := range lists {
		slices.Sort(list)
		all = append(all, slices.Compact(list)...)
	}
	if len(all) > lossesMax {
		all = append(all[:lossesMax], fmt.Sprintf("%d more", len(all)-lossesMax))
	}
	return all
}

func lostTopics(kept, other *metadata.Image) (list []string) {
	sameReplicas := func(a, b *metadata.Partition) bool { return slices.Equal(a.Replicas, b.Replicas) }
	for t := range other.Topics() {
		switch k := kept.TopicByID(t.ID); {
		case k == nil:
			list = append(list, "topic "+t.Name)
		case len(k.Partitions) < len(t.Partitions):
			list = append(list, fmt.Sprintf("topic %s: the partitions from %d on", t.Name, len(k.Partitions)))
		case !slices.EqualFunc(k.Partitions[:len(t.Partitions)], t.Partitions, sameReplicas):
			list = append(list, "topic "+t.Name+": a replica assignment")
		}
	}
	return list
}

func lostSettings(kept, other *metadata.Image) (list []string) {
	add := func(lost bool, format string, args ...any) {
		if lost {
			list = append(list, fmt.Sprintf(format, args...))
		}
	}
	changes := registrystate.Of(other).Sequence - registrystate.Of(kept).Sequence
	add(changes > 0, "at least %s of the schema registry", human.Count(changes, "change"))
	for r := range other.ACLs() {
		add(kept.ACL(r.ID) == nil, "an ACL of %s on %q", r.Principal, r.ResourceName)
	}
	for r := range other.ScramCredentials() {
		own := kept.Scram(metadata.ScramKey{User: r.Name, Mechanism: r.Mechanism})
		add(own == nil || !bytes.Equal(own.StoredKey, r.StoredKey), "a SCRAM credential of %s", r.Name)
	}
	for r := range other.DelegationTokens() {
		add(kept.DelegationToken(r.TokenID) == nil, "a delegation token of %s", r.Owner)
	}
	for q := range other.ClientQuotas() {
		own := kept.ClientQuota(metadata.QuotaKeyOf(q.Entity))
		add(own == nil || !maps.Equal(own.Limits, q.Limits), "client quotas")
	}
	for name, level := range other.Features() {
		add(kept.Feature(name) < level, "the upgrade of %s to level %d", name, level)
	}
	return list
}
