package quorum

import (
	"errors"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func assignHistoryIDs(o *Options) {
	o.NewHistoryID = func() string { return fmt.Sprintf("by %d at %v", o.NodeID, time.Now()) }
}

// A leader stores a history ID that no other voter receives. The next leader commits another one, and the first leader
// still rejoins after a restart. That holds for a new cluster and for one that is upgraded.
func TestUncommittedHistoryID(t *testing.T) {
	for _, upgrade := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			c, nodes := newLinked(t, 1, 2, 3)
			defer c.stop()
			stop := func(n *linkedNode) {
				n.host.Kill()
				mustClose(t, n.q)
				n.q = nil
			}
			if upgrade {
				for _, n := range nodes {
					n.start(c)
				}
				c.awaitSame(c.leader())
				for _, n := range nodes {
					stop(n)
				}
			}
			first, isolated := make(chan struct{}, 1), make(chan *linkedNode, 1)
			first <- struct{}{}
			for _, n := range nodes {
				n.options = func(o *Options) {
					o.NewHistoryID = func() string {
						select {
						case <-first:
							for _, other := range nodes {
								if other != n {
									c.network.Link(nameOf(n.id), nameOf(other.id)).Cut()
								}
							}
							isolated <- n
							return "uncommitted"
						default:
							return "committed"
						}
					}
				}
				n.start(c)
			}
			lost := <-isolated
			time.Sleep(5 * time.Second)
			if lost.q.NextOffset() == lost.q.Image().Offset+1 {
				t.Fatal("the first leader has no uncommitted batch")
			}
			stop(lost)
			for _, other := range nodes {
				if other != lost {
					c.network.Link(nameOf(lost.id), nameOf(other.id)).Heal()
				}
			}
			lost.start(c)
			c.awaitSame(c.leader())
			if got := lost.q.Summary().History; got.ID != "committed" || upgrade != (got.Added.Offset > 0) {
				t.Errorf("upgrade %v: got %+v", upgrade, got)
			}
		})
	}
}

func TestVoterChecksHistory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, nodes := newLinked(t, 1, 2, 3)
		defer c.stop()
		for _, n := range nodes {
			n.options = assignHistoryIDs
			n.start(c)
		}
		q, caller := nodes[1].q, nodes[2].q.identity()
		foreign := &Facts{Summary: lineage.Summary{ClusterID: q.opts.ClusterID, Formed: true}} // a volume without a history ID
		f := func(facts *Facts, want error) {
			t.Helper()
			if err := q.CheckHello(Hello{ClusterID: q.opts.ClusterID, From: caller, To: q.identity(), Facts: facts}); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
		f(foreign, nil) // this voter is still empty
		near, far := net.Pipe()
		early := q.Recheck(near, caller, foreign)

		c.awaitSame(c.leader())
		f(nodes[2].q.Facts(), nil)
		f(foreign, lineage.ErrForeign)
		f(&Facts{Summary: lineage.Summary{ClusterID: q.opts.ClusterID}}, lineage.ErrUnformed)
		go far.Write([]byte{1})
		if _, err := early.Read(make([]byte, 1)); !errors.Is(err, lineage.ErrForeign) {
			t.Errorf("a connection that was accepted earlier: %v", err)
		}
	})
}

// A sender without Facts expects nothing after the string, and must still be able to read why it is rejected.
func TestFactsOnlyOnRequest(t *testing.T) {
	facts, err := RequestFacts("gregor-voter")
	response := AppendFacts(nil, "gregor-voter", new(Facts))
	if facts != nil || err != nil || len(response) > 0 {
		t.Errorf("got %v, %v and %q", facts, err, response)
	}
}
