package broker

import (
	"fmt"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension"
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
		"gregor.backup.max.age.ms": {value: "1000", scenario: func(l *probeRun) any {
			_, err := l.controller.RecordBackup(l.Context(), extension.BackupReport{})
			l.Must(err)
			time.Sleep(3 * time.Second)
			return strings.Contains(fmt.Sprint(l.health()), "the last complete backup")
		}},
	}
}
