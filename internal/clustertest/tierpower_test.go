package clustertest

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// The uploading broker has no replica of __remote_log_metadata, because it would sync that one for its presence.
func TestRemoteLogMetadataSurvivesPowerLoss(t *testing.T) {
	t.Parallel()
	for seed := range uint64(3) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			skipInShortUnless(t, seed == 0)
			bubble.Test(t, func(t *testing.T) {
				c := startCluster(t, 3, archiveSettings)
				c.Must(tryCreate(c.Context(), c.clientOf(1), tieredTopic("first", 1)))
				c.awaitTopic("__remote_log_metadata", 1)
				_, err := c.operator(1).DeleteTopics(c.Context(), "first")
				c.Must(err)
				c.addBroker()
				c.Must(tryCreate(c.Context(), c.clientOf(1), tieredTopic("t", 4)))
				want := []string{"a", "b", "c", "d", "e", "f"}
				for _, value := range want {
					c.produceWithin("t", value, time.Minute)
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
				c.produceWithin("t", "g", time.Minute)
				time.Sleep(10 * time.Second)
				c.wantTierStatus(1, true, "t-0 4 0 7 6 7 0 ok")
				c.wantValues("t", append(want, "g")...)
			})
		})
	}
}
