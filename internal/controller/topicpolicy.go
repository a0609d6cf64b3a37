package controller

import (
	"maps"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// This file applies config.TopicPolicy to the four requests that create or change a topic. Mirrors and undeletes do not
// ask it, because they bring back topics that exist.

// A topicPolicy judges the changes of one request. A nil one allows everything.
type topicPolicy struct {
	rules  *config.TopicPolicy
	img    *metadata.Image
	minISR minISRDefault
}

func newTopicPolicy(img *metadata.Image, rules *Rules) *topicPolicy {
	if rules.TopicPolicy == nil || rules.bySuperUser {
		return nil
	}
	policy := rules.TopicPolicy(img)
	if policy == nil {
		return nil
	}
	return &topicPolicy{rules: policy, img: img, minISR: newMinISRDefault(img, rules)}
}

func (p *topicPolicy) checkCreation(t *CreatedTopic) error {
	if p == nil {
		return nil
	}
	after := config.TopicShape{Partitions: int(t.Partitions), Replicas: int(t.ReplicationFactor), Configs: t.Configs}
	return p.check(t.Name, nil, after)
}

func (p *topicPolicy) checkPartitions(name string, count int) error {
	if p == nil {
		return nil
	}
	before := p.shapeOf(name, 0)
	after := before
	after.Partitions = count
	return p.check(name, &before, after)
}

func (p *topicPolicy) checkReassignment(a Reassignment) error {
	// A cancellation only returns to the replicas that the partition had.
	if p == nil || a.Replicas == nil {
		return nil
	}
	before := p.shapeOf(a.Topic, a.Partition.Partition)
	after := before
	after.Replicas = len(a.Replicas)
	if after.Replicas == before.Replicas {
		return nil
	}
	return p.check(a.Topic, &before, after)
}

// checkConfigs judges the records that alterConfig has returned for a resource.
func (p *topicPolicy) checkConfigs(r metadata.ConfigResource, changed []metadata.Record) error {
	if p == nil || r.Type != metadata.ResourceTopic {
		return nil
	}
	before := p.shapeOf(r.Name, 0)
	after := before
	after.Configs = map[string]string{}
	maps.Copy(after.Configs, before.Configs)
	for _, record := range changed {
		c := record.(*metadata.ConfigRecord)
		if c.Value == nil {
			delete(after.Configs, c.Name)
		} else {
			after.Configs[c.Name] = *c.Value
		}
	}
	return p.check(r.Name, &before, after)
}

// shapeOf describes an existing topic, with the replication factor of one of its partitions.
func (p *topicPolicy) shapeOf(name string, partition int32) config.TopicShape {
	t := p.img.Topic(name)
	return config.TopicShape{
		Partitions: len(t.Partitions),
		Replicas:   len(targetReplicas(t.Partitions[partition])),
		Configs:    chosenConfigs(p.img, topicResource(name)),
	}
}

func (p *topicPolicy) check(name string, before *config.TopicShape, after config.TopicShape) error {
	if before != nil {
		before = new(p.withDefaultMinISR(*before))
	}
	if err := p.rules.Check(name, before, p.withDefaultMinISR(after)); err != nil {
		return reject(PolicyViolation, "%v", err)
	}
	return nil
}

// withDefaultMinISR adds the min.insync.replicas that the controller stores on a topic for which no request has set one.
func (p *topicPolicy) withDefaultMinISR(s config.TopicShape) config.TopicShape {
	value := p.minISR.valueFor(s.Replicas)
	if value == 0 || s.Configs[minISRKey] != "" {
		return s
	}
	configs := map[string]string{minISRKey: strconv.Itoa(value)}
	maps.Copy(configs, s.Configs)
	s.Configs = configs
	return s
}
