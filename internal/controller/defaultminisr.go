package controller

import (
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// This file decides the min.insync.replicas of topics for which no request has set one. The first of these applies:
//
//  1. the dynamic broker config that an operator has set,
//  2. the highest value in the files of the brokers and of this controller,
//  3. 2 if every partition of the topic has three replicas,
//  4. 1.
//
// The ELR is correct only if the controller and all leaders use the same value, and those may run Kafka or an earlier
// release. So the result is stored where they all read it: as the cluster-wide value, and on each topic that needs
// another one. Such a record has metadata.OriginDefault. Only a key with that origin follows later changes, so a topic
// from before accepts the writes that it has always accepted. See docs/decisions/0062-replication-defaults.md.

// A minISRDefault holds what the rule needs to know about the cluster.
type minISRDefault struct {
	requested bool // case 1
	files     int  // case 2, or 0
	inherited int  // the value that every broker uses for a topic without one; 0 if they differ
}

func newMinISRDefault(img *metadata.Image, rules *Rules) minISRDefault {
	d := minISRDefault{files: minISRInFiles(img, rules)}
	stored, isStored := clusterMinISR(img)
	switch origin := img.Origin(clusterDefaults, minISRKey); {
	case isStored:
		d.inherited = stored
		// Kafka and earlier releases store 1 without being asked to, so that value shows no choice.
		d.requested = origin == metadata.OriginRequest || origin == metadata.OriginUnknown && stored > 1
	case !slices.ContainsFunc(img.Brokers(), func(b *metadata.Broker) bool { return !hasMinISR(b, max(d.files, 1)) }):
		d.inherited = max(d.files, 1)
	}
	for _, b := range img.Brokers() {
		own := metadata.ConfigResource{Type: metadata.ResourceBroker, Name: strconv.Itoa(int(b.ID))}
		d.requested = d.requested || img.Configs(own)[minISRKey] != ""
	}
	return d
}

// valueFor returns the value to store on a topic with that many replicas, or 0 if the topic inherits the right one.
func (d minISRDefault) valueFor(replicas int) int {
	switch {
	case d.requested:
		return 0
	case d.files > 0 && d.files != d.inherited:
		return d.files
	case d.files == 0 && replicas >= config.DefaultReplicas:
		return config.DefaultMinISR(replicas)
	}
	return 0
}

// ofNewTopic returns the record for a new topic without a value, or nil if it needs none.
func (d minISRDefault) ofNewTopic(name string, replicas int) *metadata.ConfigRecord {
	value := d.valueFor(replicas)
	if value == 0 && replicas < config.DefaultReplicas {
		return nil // followMinISRFromNow is called if the topic gets more replicas
	}
	return defaultRecord(topicResource(name), minISRKey, value)
}

// RestoredMinISR returns the record that a topic with these configs needs in metadata that is built without a controller.
// The files are not known then, so the first controller may change the value.
func RestoredMinISR(name string, replicas int, configs map[string]string) []metadata.Record {
	r := minISRDefault{}.ofNewTopic(name, replicas)
	if r == nil || configs[minISRKey] != "" {
		return nil
	}
	return []metadata.Record{r}
}

// defaultRecord returns the record that lets a key follow its default. A value of 0 stores no value.
func defaultRecord(r metadata.ConfigResource, key string, value int) *metadata.ConfigRecord {
	record := &metadata.ConfigRecord{ResourceType: r.Type, ResourceName: r.Name, Name: key}
	record.Origin = metadata.OriginDefault
	if value > 0 {
		record.Value = new(strconv.Itoa(value))
	}
	return record
}

func followsDefault(img *metadata.Image, r metadata.ConfigResource, key string) bool {
	return img.Origin(r, key) == metadata.OriginDefault
}

// followMinISRFromNow returns the record that puts a topic under the rule, unless it has a value or is there already.
func followMinISRFromNow(img *metadata.Image, name string) []metadata.Record {
	if followsDefault(img, topicResource(name), minISRKey) || img.TopicConfigs(name)[minISRKey] != "" {
		return nil
	}
	return []metadata.Record{defaultRecord(topicResource(name), minISRKey, 0)}
}

// fewestReplicas returns the lowest replication factor of a topic's partitions, whether their reassignments complete or
// are cancelled.
func fewestReplicas(t *metadata.Topic) (fewest int) {
	for n, p := range t.Partitions {
		replicas := len(p.Replicas) - max(len(p.AddingReplicas), len(p.RemovingReplicas))
		if n == 0 || replicas < fewest {
			fewest = replicas
		}
	}
	return fewest
}

// hasSpareReplica reports whether a topic would accept writes with minISR even after one more replica has stopped.
func hasSpareReplica(t *metadata.Topic, minISR int) bool {
	return !slices.ContainsFunc(t.Partitions, func(p *metadata.Partition) bool {
		// During a reassignment, the ISR includes replicas that are about to be removed.
		return len(p.ISR) <= minISR || p.Reassigning()
	})
}

// A minISRUpdate finds the topics whose stored default is outdated after a decision.
type minISRUpdate struct {
	before, after *metadata.Image
	was, is       minISRDefault
}

// record returns the record that a topic needs, or nil.
func (u *minISRUpdate) record(t *metadata.Topic) *metadata.ConfigRecord {
	resource := topicResource(t.Name)
	follows := followsDefault(u.after, resource, minISRKey)
	stored, hasValue := intConfig(u.after, resource, minISRKey)
	if hasValue && !follows {
		return nil
	}
	previous, hadValue := intConfig(u.before, resource, minISRKey)
	if !hadValue {
		previous = u.was.inherited
	}
	replicas := fewestReplicas(t)
	// A topic from before joins the rule if that changes none of its writes. It then keeps its minimum when the
	// operator removes the value that it has inherited.
	alreadySafe := replicas >= config.DefaultReplicas && previous >= config.DefaultMinISR(replicas)
	valueWasDeleted := hadValue && !hasValue
	if !follows && !alreadySafe && !valueWasDeleted {
		return nil
	}
	value := u.is.valueFor(replicas)
	raisesUnasked := u.is.files == 0 && value > previous
	if raisesUnasked && !hasSpareReplica(t, value) {
		value = stored
	}
	if follows && value == stored {
		return nil
	}
	return defaultRecord(resource, minISRKey, value)
}

// withDefaultMinISRs extends the records of a decision by the defaults that change with them, so that no broker sees
// one without the other. It also adds the partition changes that follow from all configs.
func withDefaultMinISRs(img *metadata.Image, records []metadata.Record, rules *Rules) ([]metadata.Record, error) {
	names, all := configuredTopics(records, minISRKey)
	return withDefaultMinISRsOf(img, records, rules, names, all)
}

// withDefaultMinISRsOf is like withDefaultMinISRs, for the named topics or for all.
func withDefaultMinISRsOf(
	img *metadata.Image, records []metadata.Record, rules *Rules, names []string, all bool,
) (_ []metadata.Record, err error) {
	u := minISRUpdate{before: img, after: img}
	if len(records) > 0 && (all || len(names) > 0) {
		if u.after, _, err = img.Apply(records, img.Offset, img.Epoch); err != nil {
			return nil, err
		}
	}
	u.was, u.is = newMinISRDefault(u.before, rules), newMinISRDefault(u.after, rules)
	if all {
		names = u.after.TopicNames()
	}
	for _, name := range names {
		if r := u.record(u.after.Topic(name)); r != nil {
			records = append(records, r)
		}
	}
	moved, err := configuredPartitions(img, records, rules)
	return append(records, moved...), err
}

// updateDefaultMinISRs is the upkeep step that applies the rule after brokers or replicas have changed.
func updateDefaultMinISRs(img *metadata.Image, rules *Rules) []metadata.Record {
	records, err := withDefaultMinISRsOf(img, followFiles(img, rules), rules, nil, true)
	if err != nil {
		panic("BUG: config records cannot be applied: " + err.Error())
	}
	return records
}

// followFiles returns the record that gives the cluster-wide value that of the files, unless an operator has chosen it.
// A cluster without eligible leader replicas needs no such value.
func followFiles(img *metadata.Image, rules *Rules) []metadata.Record {
	stored, isStored := clusterMinISR(img)
	if isStored && !followsDefault(img, clusterDefaults, minISRKey) {
		return adoptClusterMinISR(img, rules)
	}
	needed := isStored || img.Feature(metadata.ELRVersion) > 0
	wanted := highestMinISR(img, rules)
	if !needed || !knowsFiles(img) || stored == wanted {
		return nil
	}
	return []metadata.Record{ClusterMinISRRecord(wanted)}
}

// adoptClusterMinISR lets a cluster-wide value of Kafka or an earlier release follow the files, if it is the value of
// one of them. Their first controller has stored its own, but any other value may be an operator's.
func adoptClusterMinISR(img *metadata.Image, rules *Rules) []metadata.Record {
	stored, isStored := clusterMinISR(img)
	if !isStored || img.Origin(clusterDefaults, minISRKey) != metadata.OriginUnknown {
		return nil
	}
	ofController := stored == max(rules.MinISR, 1)
	ofBroker := slices.ContainsFunc(img.Brokers(), func(b *metadata.Broker) bool { return hasMinISR(b, stored) })
	if !ofController && !ofBroker {
		return nil
	}
	return []metadata.Record{ClusterMinISRRecord(stored)}
}

// ClusterMinISRRecord returns the record that stores the min.insync.replicas of the files as the cluster-wide value.
func ClusterMinISRRecord(minISR int) metadata.Record {
	return defaultRecord(clusterDefaults, minISRKey, minISR)
}

// markClusterMinISR gives the right origin to a request's record for the cluster-wide value, if changed has one.
func markClusterMinISR(img *metadata.Image, r AlterConfig, changed []metadata.Record) {
	for _, record := range changed {
		c := record.(*metadata.ConfigRecord)
		if r.Resource != clusterDefaults || c.Name != minISRKey || c.Value == nil {
			continue
		}
		c.Origin = metadata.OriginRequest
		// AlterConfigs must repeat the value to change any other key, so that is no choice.
		if r.Replace && *c.Value == img.Configs(clusterDefaults)[minISRKey] {
			c.Origin = img.Origin(clusterDefaults, minISRKey)
		}
	}
}

func clusterMinISR(img *metadata.Image) (value int, isStored bool) {
	return intConfig(img, clusterDefaults, minISRKey)
}

// intConfig returns a stored number, or 0 if there is none.
func intConfig(img *metadata.Image, r metadata.ConfigResource, key string) (value int, isStored bool) {
	text, isStored := img.Configs(r)[key]
	if isStored {
		value, _ = strconv.Atoi(strings.TrimSpace(text)) // the request was validated
	}
	return value, isStored
}
