package controllers

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// The last node disconnects its clients several times while the survey waits for the silent nodes.
func TestIsolatedBrokerCompletesASurvey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		c.CreateFilled(1, 2, 3)
		c.CutFromNodes(1)
		plan, err := c.TryRecover(1, recoveryplan.Request{})
		c.Must(err)
		c.Want("the plan names silent nodes", len(plan.Missing) > 0, true)
	})
}
