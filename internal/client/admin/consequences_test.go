package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/problem"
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
