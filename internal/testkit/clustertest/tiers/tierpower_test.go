package tiers

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// The uploading broker has no replica of __remote_log_metadata, because it would sync that one for its presence.
func TestRemoteLogMetadataSurvivesPowerLoss(t *testing.T) {
	t.Parallel()
	for seed := range uint64(3) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			testsize.SkipInShortUnless(t, seed == 0)
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, 3, archiveSettings)
				c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.TieredTopic("first", 1)))
				c.AwaitTopic("__remote_log_metadata", 1)
				_, err := c.Operator(1).DeleteTopics(c.Context(), "first")
				c.Must(err)
				c.AddBroker()
				c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.TieredTopic("t", 4)))
				want := []string{"a", "b", "c", "d", "e", "f"}
				for _, value := range want {
					c.ProduceWithin("t", value, time.Minute)
					time.Sleep(5 * time.Second)
				}
				var tear *rand.Rand // nil loses all unsynced data
				if seed > 0 {
					tear = rand.New(rand.NewPCG(seed, 0))
				}
				for _, id := range []int{1, 2, 3} {
					c.Node(id).Crash(tear)
				}
				c.Start(1, 2, 3)
				time.Sleep(2 * time.Minute)
				c.ProduceWithin("t", "g", time.Minute)
				time.Sleep(10 * time.Second)
				wantTierStatus(c, 1, true, "t-0 4 0 7 6 7 0 ok")
				c.WantValues("t", append(want, "g")...)
			})
		})
	}
}
