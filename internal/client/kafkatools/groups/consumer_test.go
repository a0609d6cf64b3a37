package groups

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/console"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/testkit/tooltest"
)

// shows requires that the output has the words of want, in that order and without others between them.
func shows(f *tooltest.Fixture, main tool.Main, line, want string) {
	f.Helper()
	if got := strings.Join(strings.Fields(f.Succeeds(main, line)), " "); !strings.Contains(got, want) {
		f.Errorf("%s printed %q, want %q", line, got, want)
	}
}

func TestOffsets(t *testing.T) {
	file := filepath.Join(t.TempDir(), "offsets.csv")
	if err := os.WriteFile(file, []byte("\xef\xbb\xbft,0,2\r\n\r\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	tooltest.WithCluster(t, 1, "", func(f *tooltest.Fixture) {
		f.Stdin = "a\nb\nc\n"
		f.Succeeds(console.Producer, "@ --topic t")
		const reset = "@ --reset-offsets --group g "
		shows(f, Consumer, reset+"--topic t --to-offset 99 --execute", "g t 0 3")
		shows(f, Consumer, reset+"--all-topics --shift-by -2 --execute", "g t 0 1")
		shows(f, Consumer, reset+"--all-topics --to-earliest", "g t 0 0")
		shows(f, Consumer, reset+"--topic t:0 --by-duration PT1H --export", "t,0,0")
		shows(f, Consumer, reset+"--topic t --to-datetime 2100-01-01T00:00:00.000", "Falling back to latest known offset. GROUP TOPIC PARTITION NEW-OFFSET g t 0 3")
		shows(f, Consumer, reset+"--topic t:5 --to-latest --execute", `The partitions "t-5" do not exist`)
		f.Prints(Consumer, "@ --describe --group g", "\n"+
			"GROUP           TOPIC           PARTITION  CURRENT-OFFSET  LOG-END-OFFSET  LAG             CONSUMER-ID     HOST            CLIENT-ID\n"+
			"g               t               0          1               3               2               -               -               -\n")
		f.Succeeds(Consumer, reset+"--execute --from-file", file)
		shows(f, Consumer, "@ --describe --all-groups", "g t 0 2 3 1")
		for text, want := range map[string]string{
			"\ufeffsep=;\r\nGroup;Topic;Partition;Offset;\r\ng;t;0;1,00;\r\n":            "g t 0 1",
			"\xff\xfe" + strings.Join(strings.Split("t\t0\t3\r\n", ""), "\x00") + "\x00": "g t 0 3",
			"t,0,1.2E+07\n": "",
		} {
			if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
			if want == "" {
				f.Fails(Consumer, reset+"--dry-run --from-file "+file, "scientific notation")
			} else {
				shows(f, Consumer, reset+"--dry-run --from-file "+file, want)
			}
		}

		f.Fails(Consumer, "@ --delete --group g --dry-run", "can't be used with")
		shows(f, Consumer, "@ --delete-offsets --group g --topic t", "t 0 Successful")
		shows(f, Consumer, "@ --list --state", "g Empty")
		shows(f, Consumer, "@ --delete --group g --group absent", "The group id does not exist. These consumer groups were deleted successfully: 'g'")
		f.Prints(Consumer, "@ --list", "")
	})
}

func TestMembers(t *testing.T) {
	tooltest.WithCluster(t, 1, "", func(f *tooltest.Fixture) {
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
		shows(f, Consumer, "@ --list --type consumer --state", "STATE modern Consumer Stable")
		shows(f, Consumer, "@ --describe --group classic --state", "range Stable 1")
		shows(f, Consumer, "@ --describe --group classic --members --verbose", "1 - t:0 - -")
		shows(f, Consumer, "@ --describe --group modern", "modern t 0 - 1 -")
		shows(f, Consumer, "@ --reset-offsets --group modern --topic t --to-latest --execute", "is inactive, but the current state is Stable.")
		shows(f, Consumer, "@ --delete --group classic", "GroupNotEmptyException")
		if got := f.Succeeds(Consumer, "@ --describe --all-groups --members"); strings.Contains(got, "\x1b") {
			f.Errorf("a control character was printed: %q", got)
		}
	})
}

func TestParseDatetime(t *testing.T) {
	for text, want := range map[string]int64{
		"1970-01-01T00:00:01.500": 1500, "1970-01-01T00:00:01.5Z": 1005, "1970-01-01T02:00:00.000+01": 3_600_000,
		"1970-01-01T00:00:00.000-00:30": 1_800_000, "1970-01-01T00:00:00": -1, "1970-02-30T00:00:00.000": -1, "1970-01-01": -1,
	} {
		if got, err := parseDatetime(text); (err != nil) != (want < 0) || err == nil && got != want {
			t.Errorf("%s: got %d, %v; want %d", text, got, err, want)
		}
	}
}
