package disks

import (
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// A replica without room for its log start offset deletes the records, but the request succeeds only when a crash cannot undo that.
func TestDeleteRecordsNeedsStoredLogStarts(t *testing.T) {
	t.Parallel()
	f := func(name string, full int, want error) {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, 3, "min.insync.replicas=3") // otherwise the full replica leaves the ISR
				c.CreateTopic("t", 1, 2, 3)
				produceKeys(c, "a", "b", "c")
				deleteRecords := func() int16 {
					req := &kmsg.DeleteRecordsRequest{TimeoutMillis: 3000, Topics: []kmsg.DeleteRecordsRequestTopic{
						{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 2}}},
					}}
					return harness.Request[*kmsg.DeleteRecordsResponse](c, 1, 9092, 2, req).Topics[0].Partitions[0].ErrorCode
				}
				c.Node(full).Disk.SetHook(func(op vfs.Op) error {
					if op.Kind == vfs.OpWrite && strings.Contains(op.Name, "log-start") {
						return syscall.ENOSPC
					}
					return nil
				})
				c.WantCode("on a full disk", deleteRecords(), want)
				c.WantCode("repeated", deleteRecords(), want)
				c.WantValues("t", "c")
				c.Node(full).Disk.SetHook(nil)
				c.WantCode("with space", deleteRecords(), nil)
				stored, err := checkpoint.ReadLogStarts(c.Node(full).Disk.CrashClone(nil), "/data/"+checkpoint.LogStarts)
				c.Must(err)
				c.Want("stored offset", stored.Entries[harness.T0].Offset, 2)
			})
		})
	}
	f("leader", 1, kerr.KafkaStorageError)
	f("follower", 2, kerr.RequestTimedOut)
}
