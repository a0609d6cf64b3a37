package api

import (
	"encoding/json"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/problem"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// A Service says how a broker serves the partitions that it leads. The texts are for any user who may describe a topic.
type Service struct {
	Doubt    string                          // why other brokers may have replaced this one as the leader, or ""
	Obstacle func(*replica.Partition) string // why reads or writes of a partition fail, or ""
}

// addProblems adds this node's problems to a DescribeLogDirs response, in the forms of this and of earlier releases.
func (s *Server) addProblems(tags *kmsg.Tags) error {
	if s.Problems == nil {
		return nil
	}
	list := s.Problems()
	if len(list) == 0 {
		return nil
	}
	if lines := problem.Lines(list, problem.Error, problem.Warning); lines != nil {
		tags.Set(extension.StorageProblemsTag, []byte(strings.Join(lines, "\n")))
	}
	encoded, err := json.Marshal(list)
	tags.Set(extension.ProblemsTag, encoded)
	return err
}

// addService adds extension.ServiceTag to a ListOffsets response if the request has it.
func (s *Server) addService(req *kmsg.ListOffsetsRequest, resp *kmsg.ListOffsetsResponse) {
	_, wanted := extension.Find(&req.UnknownTags, extension.ServiceTag)
	if !wanted || s.Service == nil {
		return
	}
	service := s.Service()
	if service.Doubt != "" {
		resp.UnknownTags.Set(extension.ServiceTag, []byte(service.Doubt))
	}
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p, err := s.Replicas.Partition(topic.Partition{Topic: t.Topic, Partition: t.Partitions[i].Partition})
			if err != nil {
				continue
			}
			if obstacle := service.Obstacle(p); obstacle != "" {
				t.Partitions[i].UnknownTags.Set(extension.ServiceTag, []byte(obstacle))
			}
		}
	}
}
