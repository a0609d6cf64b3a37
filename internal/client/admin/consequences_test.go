package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/problem"
)

func TestConsequencesFollowTheirCause(t *testing.T) {
	f := func(want string, list ...Problem) {
		t.Helper()
		var got []string
		for _, p := range groupByCause(list) {
			got = append(got, strings.TrimSuffix(fmt.Sprint(p.Code, "<", p.CausedBy), "<"))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("got %v, want %s", got, want)
		}
	}
	of := func(node int32, code problem.Code) Problem { return Problem{Code: code}.failureOf(node) }
	lacking := func(nodes ...int32) Problem { return Problem{Code: problem.UnderReplicated, nodes: nodes} }
	f("")
	f("node-offline voter-lagging<node-offline under-replicated<node-offline", of(3, problem.VoterLagging), of(3, problem.NodeOffline), lacking(3))
	f("voter-lagging node-offline", of(2, problem.VoterLagging), of(3, problem.NodeOffline))
	f("node-offline under-replicated", of(3, problem.NodeOffline), lacking(2, 3))
	f("disk-full node-offline under-replicated<node-offline", of(2, problem.DiskFull), of(3, problem.NodeOffline), lacking(3, 2))
	f("disk-full under-replicated<disk-full disk-offline tier-gap", of(2, problem.DiskFull), of(2, problem.DiskOffline), Problem{Code: problem.TierGap}, lacking(2))
}

func TestCauseOfFailingWrites(t *testing.T) {
	f := func(want string, replicas, isr []int32) {
		t.Helper()
		s := clusterState{ // broker 2 does not respond, and broker 3 is offline
			brokers:    map[int32]kgo.BrokerMetadata{1: {}, 2: {}},
			partitions: []kadm.PartitionDetail{{Leader: 1, Replicas: replicas, ISR: isr}},
			storageProblems: []brokerProblem{
				{broker: 1, Code: problem.WritesFailing, Kind: UnavailablePartitions, reported: problem.WritesFailing.New("", "")},
				{broker: 2, Code: problem.NodeUnresponsive},
			},
		}
		if got := fmt.Sprint(s.failingWrites()[0].nodes); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	f("[2]", []int32{1, 2, 3}, []int32{1, 2})
	f("[3]", []int32{1, 3}, []int32{1, 3})
	f("[2 3]", []int32{1, 2, 3}, []int32{1})
}
