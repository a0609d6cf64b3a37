package controllers

import (
	"fmt"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// raft does not send a voter its removal if an earlier request to that voter is still in flight. The leader's connections
// to the voter stay open, and nothing that arrives on them may keep it from requesting the log as a learner. The outcome
// depends on the phases of the voter's timers, so the removal happens at several times.
func TestVoterThatMissedItsRemovalBecomesLearner(t *testing.T) {
	t.Parallel()
	for _, fast := range []bool{true, false} {
		for phase := time.Duration(0); phase < time.Second; phase += 250 * time.Millisecond {
			t.Run(fmt.Sprintf("fast=%t,phase=%v", fast, phase), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					c, active, removed, _ := harness.Settled(t, fmt.Sprint("gregor.fast.failover.enable=", fast))
					time.Sleep(phase)
					responses := c.Network.Link(fmt.Sprint("n", removed), fmt.Sprint("n", active))
					responses.SetDelay(func() time.Duration { return time.Millisecond }) // offers are repeated only after a later request
					responses.Cut()
					time.Sleep(550 * time.Millisecond) // an idle leader sends a request at least every 500 ms
					c.WantCode("remove-voter", removeVoter(c, active, removed, directoryID(c, removed)), nil)
					responses.Heal()
					time.Sleep(10 * time.Second)
					_, err := c.Operator(active).AddVoter(c.Context(), int32(removed), "") // requires a learner that has caught up
					c.Must(err)
					c.Want("voters", c.Voters(active), "[1 2 3]")
					c.Want("fenced brokers", c.Fencings(), 0)
				})
			})
		}
	}
}
