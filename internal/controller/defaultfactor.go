package controller

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// This file decides the replication factor of topics for which neither a request nor a file has set one. Such a topic
// gets one replica per broker, up to three. If that is fewer than three, its factorKey has metadata.OriginDefault and
// no value, and the controller adds replicas as brokers join. That also covers the brokers of a new cluster that had
// not registered yet.

// A topicDefaults holds the defaults for the new topics of one decision.
type topicDefaults struct {
	partitions int32
	factor     int16
	bySize     bool // no file sets the factor
	minISR     minISRDefault
}

func newTopicDefaults(img *metadata.Image, rules *Rules) topicDefaults {
	d := topicDefaults{minISR: newMinISRDefault(img, rules)}
	var own int16
	d.partitions, own = rules.TopicDefaults()
	d.bySize = factorInFiles(img, own) == 0
	d.factor = DefaultFactor(img, own)
	return d
}

// DefaultFactor returns the replication factor of a new topic that does not specify one. own is the
// default.replication.factor in the caller's file, or 0.
func DefaultFactor(img *metadata.Image, own int16) int16 {
	if chosen := factorInFiles(img, own); chosen != 0 {
		return chosen
	}
	// Fenced brokers count, because they are expected back. Drained ones are about to leave.
	drained := DrainedBrokers(img)
	hosts := slices.DeleteFunc(img.Brokers(), func(b *metadata.Broker) bool {
		isThis := func(d extension.DrainedBroker) bool { return d.ID == b.ID }
		return b.Cordoned() || slices.ContainsFunc(drained, isThis)
	})
	return int16(config.DefaultFactor(len(hosts)))
}

// growLater returns the record that lets a new topic with the default factor grow, if it has to.
func (d topicDefaults) growLater(name string, replicas int16) []metadata.Record {
	if !d.bySize || replicas >= config.DefaultReplicas {
		return nil
	}
	return []metadata.Record{defaultRecord(topicResource(name), factorKey, 0)}
}

// stopGrowing returns the record after which the controller adds no replicas to a topic, if it does now.
func stopGrowing(img *metadata.Image, name string) []metadata.Record {
	if !followsDefault(img, topicResource(name), factorKey) {
		return nil
	}
	return []metadata.Record{
		&metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: name, Name: factorKey},
	}
}

// growDefaultTopics is the upkeep step that adds replicas to the topics that follow the default factor. It starts
// ordinary reassignments, which an operator can watch, change and cancel.
func growDefaultTopics(img *metadata.Image, rules *Rules) (records []metadata.Record) {
	_, own := rules.TopicDefaults()
	factor := min(int(DefaultFactor(img, own)), config.DefaultReplicas)
	if factor <= 1 {
		return nil
	}
	g := newGrowth(img, rules)
	memory := capacity{img: img}
	for _, name := range img.TopicNames() {
		if !followsDefault(img, topicResource(name), factorKey) {
			continue
		}
		t := img.Topic(name)
		if fewestReplicas(t) >= config.DefaultReplicas {
			records = append(records, stopGrowing(img, name)...)
		} else if added := g.extend(t, factor, true); memory.admit(name, added) == nil {
			records = append(records, added...)
		}
		if len(records) >= recordsMax {
			break // the next upkeep continues
		}
	}
	return records
}

// A growth adds replicas to the topics of one decision.
type growth struct {
	img     *metadata.Image
	rules   *Rules
	changes *partitionChanges
}

func newGrowth(img *metadata.Image, rules *Rules) growth {
	return growth{img, rules, newPartitionChanges(img, rules, nil)}
}

// extend returns the records that add replicas on active brokers to the partitions of a topic that have fewer than
// factor. Unless reassign is set, they are ordinary followers at once, where that stops no write.
func (g growth) extend(t *metadata.Topic, factor int, reassign bool) []metadata.Record {
	// Without a leader, an unclean election could choose the new, empty replica.
	lacks := func(p *metadata.Partition) bool {
		return len(p.Replicas) < factor && !p.Reassigning() && p.Leader != metadata.NoLeader
	}
	if !slices.ContainsFunc(t.Partitions, lacks) {
		return nil
	}
	place := newPlacer(g.img, rand.New(rand.NewPCG(0, 0)), g.rules.impaired...) // extend uses no randomness
	place.count(t)
	records := g.changes.each(g.img.PartitionsIn(t.Name),
		func(t *metadata.Topic, p *metadata.Partition) *partitionChange {
			if !lacks(p) {
				return nil
			}
			c := g.changes.of(t, p)
			c.replicas = place.extend(p.Replicas, factor)
			// Only the adding replicas of a reassignment do not count toward the minimum.
			if raisesMinimum := c.rules.MinISR > len(p.Replicas); reassign || raisesMinimum {
				c.adding = slices.Sorted(slices.Values(exclude(c.replicas, p.Replicas)))
			}
			return c
		})
	if len(records) == 0 {
		return nil
	}
	return append(followMinISRFromNow(g.img, t.Name), records...)
}

// factorInFiles returns own, or else the highest default.replication.factor in the brokers' files, or 0.
func factorInFiles(img *metadata.Image, own int16) int16 {
	return cmp.Or(own, int16(highestChosen(img, factorKey)))
}
