package sim

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// grow creates the topics on a single node, and then grows it into a cluster of three as docs/cluster.md describes. The
// operator reassigns the clients' topics; the internal topics must follow automatically.
func (s *simulation) grow() bool {
	s.faults["growth from one node"]++
	first := s.addNode()
	first.configure("listeners=PLAINTEXT://" + first.address())
	if !s.await("startup", serviceTimeout, s.allServe) || !s.createTopics(1) {
		return false
	}
	first.process.stopping = true
	first.process.terminate()
	first.join(bothRoles, "bootstrap.servers=n1:9093")
	if !s.await("the restart", serviceTimeout, s.allServe) || !s.operate("allowing voters to change", first, enableRequest("kraft.version")) {
		return false
	}
	first.join(bothRoles, dynamicQuorum)
	for range 2 {
		s.addNode().join(bothRoles, dynamicQuorum)
		if !s.await("adding a voter", recoveryTimeout, s.allVote) {
			return false
		}
	}
	return s.operate("reassigning", first, reassignRequest(topicName, []int32{2, 3, 1}, 0, 1, 2)) &&
		s.operate("reassigning", first, reassignRequest(txnTopic, []int32{3, 1, 2}, 0, 1)) &&
		s.operate("reassigning", first, reassignRequest(tableTopic, []int32{1, 2, 3}, 0)) &&
		s.operate("reassigning", first, reassignRequest(deadLetterTopic, []int32{2, 1, 3}, 0)) &&
		s.operate("enabling eligible leader replicas", first, enableRequest("eligible.leader.replicas.version"))
}

func enableRequest(feature string) *kmsg.UpdateFeaturesRequest {
	return &kmsg.UpdateFeaturesRequest{TimeoutMillis: 2500, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
		{Feature: feature, MaxVersionLevel: 1, UpgradeType: 1},
	}}
}

func (s *simulation) allVote() error {
	if err := s.allServe(); err != nil {
		return err
	}
	if voters := s.nodes[0].broker().Quorum().Voters(); len(voters) < len(s.nodes) {
		return fmt.Errorf("the voters are %v", voters)
	}
	return nil
}
