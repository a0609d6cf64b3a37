package kafkatools_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/console"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/groups"
)

func TestShareGroups(t *testing.T) {
	withCluster(t, 3, "share.coordinator.state.topic.num.partitions=1", func(f *fixture) {
		f.Stdin = "a\nb\nc\n"
		f.Succeeds(console.Producer, "@ --topic t")
		f.Succeeds(groups.Consumer, "@ --reset-offsets --group billing --topic t --to-latest --execute")
		const reset = "@ --reset-offsets --group g "
		shows(f, groups.Share, reset+"--topic t --to-offset 1 --execute", "g t 0 1")
		shows(f, groups.Share, reset+"--all-topics --to-latest --dry-run --export", "t,0,3")
		shows(f, groups.Share, reset+"--topic t --to-current --dry-run", "g t 0 1")
		f.Fails(groups.Share, "@ --delete --group g --dry-run", "can't be used with")
		f.Prints(groups.Share, "@ --list", "g\n")
		f.Prints(groups.Consumer, "@ --list", "billing\n")
		shows(f, groups.List, "@ --list --share", "PROTOCOL g Share share")

		client, err := kgo.NewClient(kgo.SeedBrokers(f.Cluster.Addrs()...), kgo.Dialer(f.Cluster.Dial), kgo.ShareGroup("g"), kgo.ConsumeTopics("t"))
		if err != nil {
			f.Fatal(err)
		}
		defer client.Close()
		time.Sleep(15 * time.Second)
		shows(f, groups.Share, "@ --describe --group g --members", "kgo 1 t:0")
		shows(f, groups.Share, "@ --describe --group g --state", "Stable 1")
		f.Fails(groups.Share, reset+"--topic t --to-latest --execute", "Share group 'g' is not empty.")
		shows(f, groups.Share, "@ --delete --group g", "Share group 'g' is not EMPTY.")
		client.Close()

		f.Prints(groups.Share, "@ --describe --group g", "\n"+
			"GROUP           TOPIC           PARTITION  START-OFFSET  LAG\n"+
			"g               t               0          1             2\n")
		shows(f, groups.Share, "@ --delete-offsets --group g --topic t", "t Successful")
		shows(f, groups.Share, "@ --describe --all-groups", "has no offset information")
		shows(f, groups.Share, "@ --delete --group g --group billing", "is not a share group. These share groups were deleted successfully: 'g'")
		shows(f, groups.List, "@ --list", "PROTOCOL billing Classic")
	})
}
