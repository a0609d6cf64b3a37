package kafkatools_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/console"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/groups"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/groups/groupstest"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/topics"
)

func TestStreamsGroups(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		f.Stdin = "a\nb\nc\n"
		f.Succeeds(console.Producer, "@ --topic t")
		client, err := kgo.NewClient(kgo.SeedBrokers(f.Cluster.Addrs()...), kgo.Dialer(f.Cluster.Dial))
		if err != nil {
			f.Fatal(err)
		}
		defer client.Close()
		if err := groupstest.Join(f.Context(), client.SeedBrokers()[0], "app", "t"); err != nil {
			f.Fatal(err)
		}
		const reset = "@ --reset-offsets --group app --execute "
		shows(f, groups.Streams, "@ --list --state stable", "STATE app Stable")
		shows(f, groups.Streams, "@ --describe --group app --verbose", "app t 0 - - 3 3")
		shows(f, groups.Streams, "@ --describe --group app --members", "process-1 kgo ACTIVE: 0:[0]; 1:[0];")
		shows(f, groups.Streams, reset+"--all-input-topics --to-latest", "is inactive, but the current state is Stable.")
		f.Fails(groups.Streams, "@ --describe --group app --topology", "No topology description")
		f.Fails(groups.Streams, "@ --describe --group absent", "GroupIdNotFoundException")
		if err := groupstest.Leave(f.Context(), client.SeedBrokers()[0], "app"); err != nil {
			f.Fatal(err)
		}

		// A rejected reset keeps the application's state.
		shows(f, groups.Streams, reset+"--input-topic t --to-latest --delete-all-internal-topics", "not part of the group")
		shows(f, topics.Main, "@ --list", "app-counts-changelog app-words-repartition")
		f.Fails(groups.Streams, reset+"--input-topic t --all-input-topics --to-latest", "can't be used with")

		f.Succeeds(groups.Consumer, reset+"--topic t --to-offset 1")
		shows(f, groups.Streams, reset+"--all-input-topics --shift-by 1", "app t 0 2")
		shows(f, groups.Streams, "@ --delete-offsets --group app --all-input-topics", "t 0 Successful")
		shows(f, groups.Streams, "@ --delete --group app --delete-all-internal-topics", "internal topics of the streams groups ('app') was successful.")
		f.Prints(topics.Main, "@ --list --exclude-internal", "shared-store\nt\n")
	})
}
