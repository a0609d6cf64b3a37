package broker

import (

	"github.com/gregor-kafka/gregor/internal/controller"
)

func policyProbes() map[string]*probe {
	creates := func(value string) *probe {
		return &probe{value: value, scenario: func(l *probeRun) any {
			created, err := l.controller.CreateTopics(l.Context(), []controller.NewTopic{{Name: "new", Partitions: 2, ReplicationFactor: 1}}, true)
			l.Must(err)
			return controller.KindOf(created[0].Err)
		}}
	}
	return map[string]*probe{
		"gregor.topic.policy.max.partitions":         creates("1"),
		"gregor.topic.policy.max.retention.ms":       creates("1000"),
		"gregor.topic.policy.min.insync.replicas":    creates("2"),
		"gregor.topic.policy.min.replication.factor": creates("2"),
		"gregor.topic.policy.name.pattern":           creates("old"),
	}
}
