package sim

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/quorum"
)

const (
	// recreatedTopic is deleted and created again during an absence. It has enough partitions for their directories to
	// look like lost metadata.
	recreatedTopic      = "r"
	recreatedPartitions = 8

	// absenceMin is long enough for a tombstone to be written, cleaned, and removed by a later cleaning.
	absenceMin = 4 * deleteRetention
	absenceMax = 2 * time.Minute
)

// absence keeps a node down while a topic is deleted and recreated, logs are compacted and the metadata log is trimmed.
// The node must then start and catch up by itself. The cluster is healthy before and after.
func (s *simulation) absence() bool {
	f, b := s.draw([]fault{{killed, 1, (*injection).kill}, {stopped, 1, (*injection).stop}})
	b.duration = time.Hour
	create := createRequest(kmsg.CreateTopicsRequestTopic{Topic: recreatedTopic, NumPartitions: recreatedPartitions, ReplicationFactor: 3})
	if !s.operate("creating a topic", b.other, create) || !s.await("the topic to recreate", recoveryTimeout, s.healthyWith(recreatedTopic)) {
		return false
	}
	known, began := b.node.broker().Quorum().NextOffset(), time.Now()
	s.inject("long absence: "+f.name, f, b)
	if !s.operate("deleting a topic", b.other, deleteRequest(recreatedTopic)) || !s.operate("recreating a topic", b.other, create) {
		return false
	}
	changing, stop := context.WithCancel(s.ctx)
	defer stop()
	s.running.Go(func() { s.changeMetadata(changing, b.other) })
	trimmed := func() error {
		for _, n := range s.others(b.node) {
			if start := n.metadataLogStart(); start <= known {
				return fmt.Errorf("the metadata log of node %d begins at %d, the absent node's ends at %d", n.id, start, known)
			}
		}
		return nil
	}
	if !s.await("trimming the metadata log", absenceMax, trimmed) {
		return false
	}
	stop()
	for time.Since(began) < absenceMin {
		s.step()
	}
	s.heal()
	return s.await("the return of node "+b.node.Name, recoveryTimeout, s.healthyWith(recreatedTopic))
}

// metadataLogStart returns the first offset of the node's metadata log, or 0 if the node is down.
func (n *node) metadataLogStart() int64 {
	if n.broker() == nil {
		return 0
	}
	a, _ := n.broker().Quorum().Fetch(n.s.ctx, quorum.FetchRequest{}) // rejected for its epoch, but the response has the log start
	return a.LogStart
}

// changeMetadata fills the metadata log with changes of a setting that has no effect here.
func (s *simulation) changeMetadata(ctx context.Context, at *node) {
	c := s.connect(at)
	defer c.Close()
	for i := 0; ctx.Err() == nil; i++ {
		req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: recreatedTopic,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.bytes", Value: new(fmt.Sprint(1<<30 + i))}},
		}}}
		if _, err := c.Request(ctx, req, 1); err != nil {
			time.Sleep(retryBackoff)
		}
		time.Sleep(time.Millisecond)
	}
}

// healthyWith is like healthy, but also requires that a topic exists.
func (s *simulation) healthyWith(name string) func() error {
	return func() error {
		if err := s.healthy(); err != nil {
			return err
		}
		if s.nodes[0].broker().Quorum().Image().Topic(name) == nil {
			return fmt.Errorf("topic %s does not exist", name)
		}
		return nil
	}
}
