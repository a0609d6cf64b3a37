package recoverer

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
)

func summary(p *recoveryplan.Plan) string {
	if p.Refusal != "" {
		return p.Refusal
	}
	return fmt.Sprintf("source=%d epoch=%d voters=%v restart=%v aside=%v", p.Source, p.Epoch, p.Voters, p.Restart, p.SetAside)
}

func TestDecide(t *testing.T) {
	var from *int32
	f := func(name, want string, nodes ...*node) {
		t.Helper()
		p := decide(surveyOf(nodes...), from)
		if got := summary(p); !strings.Contains(got, want) || p.Refusal != "" && (p.Source != metalog.NoNode || len(p.Restart) > 0) {
			t.Errorf("%s: got %q from %+v, want %q", name, got, p, want)
		}
	}
	heard := func(epoch int32) func(*node) { return func(n *node) { n.HeardEpoch = epoch } }
	used := func(epoch int32) func(*node) { return func(n *node) { n.UsedEpoch = epoch } }
	dataAhead := func(n *node) { n.SawNewerMetadata = true }

	f("working quorum", "node 1 is the leader", controller(1, newer).leads(), broker(4, older).follows(1))
	f("leader not surveyed", "node 4 follows the leader, node 2", controller(1, older), broker(4, newer).follows(2))
	f("no metadata", "no responding node has metadata", controller(1, emptyLog))
	f("no controller", "no controller has responded", broker(4, newer))
	f("no controller for two branches", "no controller has responded", broker(4, newer), broker(5, fork))
	f("last epoch with room", "epoch=2146000000 ", controller(1, older).with(used(math.MaxInt32-2*million)))
	f("no room for an epoch", "leaves no room", controller(1, older).with(used(math.MaxInt32-2*million+1)))

	f("lost quorum", "source=4 epoch=1000000 voters=[1 2] restart=[1 2] aside=[]",
		controller(1, older), controller(2, emptyLog), broker(4, newer), broker(5, halfway))
	f("epoch without a batch", "epoch=2000000 ", controller(1, newer), broker(4, older).with(heard(million)))
	f("uncommitted batches of another branch", "source=1 epoch=1000000 voters=[1] restart=[1 4] aside=[4]",
		controller(1, idleFork), broker(4, newer).with(func(n *node) { n.Report.Log.Committed = older.Committed }))
	f("restored quorum", "source=4 epoch=1000000 voters=[1] restart=[1 4 5] aside=[]",
		controller(1, older).leads(), broker(4, newer).stopped(), broker(5, older).follows(1))
	f("stopped node without a quorum", "restart=[1 4] aside=[]", controller(1, older), broker(4, newer).stopped(), broker(5, older))
	f("stopped replica", "source=1 epoch=1000000 voters=[1] restart=[1 4] aside=[]",
		controller(1, older).leads(), broker(4, older).with(func(n *node) { n.StoppedReplicas = 1 }))
	f("newer log directory", "source=1 epoch=1000000", controller(1, older).leads(), broker(4, older).with(dataAhead))

	f("both branches lose a topic", "the nodes [4 1] have committed different metadata", controller(1, fork), broker(4, newer))
	f("one branch loses nothing", "source=4 epoch=1000000 voters=[1] restart=[1] aside=[1]", controller(1, idleFork), broker(4, newer))
	f("the leader's branch loses a topic", "source=4 epoch=1000000 voters=[1] restart=[1 4] aside=[1]", controller(1, idleFork).leads(), broker(4, newer))
	f("the leader may have missed a deletion", "different metadata", controller(1, newer).leads(), broker(4, idleFork).stopped())
	f("no branch loses anything", "source=1 epoch=0 voters=[] restart=[4] aside=[4]", controller(1, recovered).leads(), broker(4, idleFork).stopped())

	from = new(int32(1))
	f("chosen head", "source=1 epoch=1000000 voters=[1] restart=[1 4] aside=[4]", controller(1, fork), broker(4, newer))
	f("chosen prefix of one branch", "source=4 ", controller(1, halfway), broker(4, newer), broker(5, fork))
	f("chosen prefix of both branches", "--from 1 does not select one branch", controller(1, older), broker(4, newer), broker(5, fork))
	f("chosen node is missing", "--from 1 does not select one branch", controller(2, older))
	leader := controller(1, recovered).leads()
	f("quorum stays", "source=1 epoch=0 voters=[] restart=[4] aside=[4]", leader, broker(4, newer).stopped(), broker(5, older).follows(1))
	f("just below the quorum's epochs", "epoch=0 ", leader, broker(4, newer).stopped().with(used(million-1)))
	f("in the quorum's epochs", "epoch=2000000 voters=[1] restart=[1 4] aside=[4]", leader, broker(4, newer).stopped().with(used(million)))
	f("a running node has newer data", "epoch=2000000 ", leader, broker(4, newer).stopped(), broker(5, older).with(dataAhead))
	f("a running node is on another branch", "epoch=2000000 ", leader, broker(4, newer))
	from = new(int32(4))
	f("the quorum's branch is given up", "source=4 epoch=2000000 voters=[1] restart=[1 4] aside=[1]", leader, broker(4, newer).stopped())
}

func TestDecideWaitsForRestart(t *testing.T) {
	s := surveyOf(controller(1, older))
	s.restarting = true
	if got := summary(decide(s, nil)); !strings.Contains(got, "still restarting") {
		t.Errorf("got %q, want a rejection", got)
	}
}

func TestBranches(t *testing.T) {
	f := func(want string, nodes ...*node) {
		t.Helper()
		if got := fmt.Sprint(surveyOf(nodes...).branches()); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	f("[]", controller(1, emptyLog))
	f("[{4 [] []}]", broker(4, newer), broker(5, halfway))
	f("[]", broker(4, newer), broker(5, fork))
	f("[{5 [topic topic-2 topic topic-3] []} {4 [topic topic-3] []} {1 [topic topic-2] []}]", controller(1, fork), broker(4, newer), broker(5, idleFork))
}
