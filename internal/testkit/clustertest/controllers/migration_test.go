package controllers

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/vfs"
)

// gregor takes over the directories of a three-node Apache Kafka cluster. Node 1 then restarts with the log that it had
// when it crashed, which has records that no other node received.
func TestGoldenCluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		const file = harness.ThreeVoters + " log.dirs=/data{id}"
		const set = "kafka-4.4.0-three-nodes"
		for id := 1; id <= 3; id++ {
			golden.UnpackIf(t, c.Node(id).Disk, "/", set, func(name string) bool {
				return strings.HasPrefix(name, fmt.Sprint("data", id)) || strings.HasPrefix(name, "diverged")
			})
		}
		c.StartWith(file, 1, 2, 3)
		c.Stop(1)
		c.Must(vfs.RemoveAll(c.Node(1).Disk, "/data1/diverged-0"))
		c.Must(c.Node(1).Disk.Rename("/diverged-at-node1/diverged-0", "/data1/diverged-0"))
		for _, name := range []string{".kafka_cleanshutdown", "gregor-clean-state", checkpoint.RecoveryPoints, checkpoint.HighWatermarks} {
			c.Must(c.Node(1).Disk.Remove("/data1/" + name))
		}
		c.StartWith(file, 1)
		for id := 1; id <= 3; id++ {
			for p, records := range (golden.Dir{Set: set, Name: fmt.Sprint("data", id), Expected: true}).Records(t) {
				var got, want []string
				for _, r := range records {
					want = append(want, fmt.Sprintf("%d in %d: %x", r.Offset, *r.LeaderEpoch, r.Value))
				}
				for _, b := range slices.DeleteFunc(c.Batches(id, p), record.Batch.IsControl) {
					for r, err := range b.Records() {
						c.Must(err)
						got = append(got, fmt.Sprintf("%d in %d: %x", r.Offset, b.LeaderEpoch(), r.Value))
					}
				}
				c.Want(fmt.Sprint(p, " on node ", id), got, want)
			}
		}
		c.Want("ISR", len(c.FirstPartition(1, "diverged").ISR), 3)
		c.Stop(1)
		epochs, err := checkpoint.ReadEpochs(c.Node(1).Disk, "/data1/diverged-0/leader-epoch-checkpoint")
		c.Must(err)
		c.Want("epochs", epochs, "[{0 0} {1 40} {2 70} {3 90}]")
	})
}
