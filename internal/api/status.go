package api

import (
	"encoding/binary"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/replica"
)

// A Service says how a broker serves the partitions that it leads. The texts are for any user who may describe a topic.
type Service struct {
	Doubt    string                          // why other brokers may have replaced this one as the leader, or ""
	Obstacle func(*replica.Partition) string // why reads or writes of a partition fail, or ""
}

// addProblems adds this node's problems to a DescribeLogDirs response.
func (s *Server) addProblems(tags *kmsg.Tags) error {
	if s.Problems == nil {
		return nil
	}
	list := s.Problems()
	if len(list) == 0 {
		return nil
	}
	encoded, err := json.Marshal(list)
	tags.Set(extension.ProblemsTag, encoded)
	return err
}

// requestedService returns how this broker serves its partitions if req has extension.ServiceTag, and otherwise the zero value.
func (s *Server) requestedService(req *kmsg.ListOffsetsRequest) Service {
	if _, wanted := extension.Find(&req.UnknownTags, extension.ServiceTag); !wanted || s.Service == nil {
		return Service{}
	}
	return s.Service()
}

// endWithService ends a struct of a ListOffsets response, with text in extension.ServiceTag unless it is empty.
func endWithService(b []byte, text string, flexible bool) []byte {
	if text == "" {
		return endStruct(b, flexible)
	}
	b = binary.AppendUvarint(append(b, 1), uint64(extension.ServiceTag))
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}
