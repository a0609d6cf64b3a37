package kafkatools_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/console"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/groups"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// shows requires that the output has the words of want, in that order and without others between them.
func shows(f *fixture, main tool.Main, line, want string) {
	f.Helper()
	if got := strings.Join(strings.Fields(f.Succeeds(main, line)), " "); !strings.Contains(got, want) {
		f.Errorf("%s printed %q, want %q", line, got, want)
	}
}

func TestConsumerGroupOffsets(t *testing.T) {
	file := filepath.Join(t.TempDir(), "offsets.csv")
	if err := os.WriteFile(file, []byte("\xef\xbb\xbft,0,2\r\n\r\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	withCluster(t, 1, "", func(f *fixture) {
		f.Stdin = "a\nb\nc\n"
		f.Succeeds(console.Producer, "@ --topic t")
		const reset = "@ --reset-offsets --group g "
		shows(f, groups.Consumer, reset+"--topic t --to-offset 99 --execute", "g t 0 3")
		shows(f, groups.Consumer, reset+"--all-topics --shift-by -2 --execute", "g t 0 1")
		shows(f, groups.Consumer, reset+"--all-topics --to-earliest", "g t 0 0")
		shows(f, groups.Consumer, reset+"--topic t:0 --by-duration PT1H --export", "t,0,0")
		shows(f, groups.Consumer, reset+"--topic t --to-datetime 2100-01-01T00:00:00.000", "Falling back to latest known offset. GROUP TOPIC PARTITION NEW-OFFSET g t 0 3")
		shows(f, groups.Consumer, reset+"--topic t:5 --to-latest --execute", `The partitions "t-5" do not exist`)
		f.Prints(groups.Consumer, "@ --describe --group g", "\n"+
			"GROUP           TOPIC           PARTITION  CURRENT-OFFSET  LOG-END-OFFSET  LAG             CONSUMER-ID     HOST            CLIENT-ID\n"+
			"g               t               0          1               3               2               -               -               -\n")
		f.Succeeds(groups.Consumer, reset+"--execute --from-file", file)
		shows(f, groups.Consumer, "@ --describe --all-groups", "g t 0 2 3 1")
		for text, want := range map[string]string{
			"\ufeffsep=;\r\nGroup;Topic;Partition;Offset;\r\ng;t;0;1,00;\r\n":            "g t 0 1",
			"\xff\xfe" + strings.Join(strings.Split("t\t0\t3\r\n", ""), "\x00") + "\x00": "g t 0 3",
			"t,0,1.2E+07\n": "",
		} {
			if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
			if want == "" {
				f.Fails(groups.Consumer, reset+"--dry-run --from-file "+file, "scientific notation")
			} else {
				shows(f, groups.Consumer, reset+"--dry-run --from-file "+file, want)
			}
		}

		f.Fails(groups.Consumer, "@ --delete --group g --dry-run", "can't be used with")
		shows(f, groups.Consumer, "@ --delete-offsets --group g --topic t", "t 0 Successful")
		shows(f, groups.Consumer, "@ --list --state", "g Empty")
		shows(f, groups.Consumer, "@ --delete --group g --group absent", "The group id does not exist. These consumer groups were deleted successfully: 'g'")
		f.Prints(groups.Consumer, "@ --list", "")
	})
}

func TestConsumerGroupMembers(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		f.Stdin = "a\n"
		f.Succeeds(console.Producer, "@ --topic t")
		for group, opt := range map[string]kgo.Opt{"classic": kgo.Balancers(kgo.RangeBalancer()), "modern": kgo.ServerSideBalancer()} {
			client, err := kgo.NewClient(kgo.SeedBrokers(f.Cluster.Addrs()...), kgo.Dialer(f.Cluster.Dial), kgo.ClientID("app\x1b"),
				kgo.ConsumerGroup(group), kgo.ConsumeTopics("t"), opt)
			if err != nil {
				f.Fatal(err)
			}
			defer client.Close()
		}
		time.Sleep(15 * time.Second)
		shows(f, groups.Consumer, "@ --list --type consumer --state", "STATE modern Consumer Stable")
		shows(f, groups.Consumer, "@ --describe --group classic --state", "range Stable 1")
		shows(f, groups.Consumer, "@ --describe --group classic --members --verbose", "1 - t:0 - -")
		shows(f, groups.Consumer, "@ --describe --group modern", "modern t 0 - 1 -")
		shows(f, groups.Consumer, "@ --reset-offsets --group modern --topic t --to-latest --execute", "is inactive, but the current state is Stable.")
		shows(f, groups.Consumer, "@ --delete --group classic", "GroupNotEmptyException")
		if got := f.Succeeds(groups.Consumer, "@ --describe --all-groups --members"); strings.Contains(got, "\x1b") {
			f.Errorf("a control character was printed: %q", got)
		}
	})
}
