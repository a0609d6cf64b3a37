package kafkatools_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/configs"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/replicas"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/topics"
)

func TestReassignAndElect(t *testing.T) {
	file := filepath.Join(t.TempDir(), "plan.json")
	withCluster(t, 3, "", func(f *fixture) {
		write := func(text string) {
			if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
				f.Fatal(err)
			}
		}
		has := func(main tool.Main, line, want string) string {
			f.Helper()
			out := f.Succeeds(main, strings.ReplaceAll(line, "FILE", file))
			if !strings.Contains(out, want) {
				f.Errorf("%s: want %q in\n%s", line, want, out)
			}
			return out
		}
		f.Succeeds(topics.Main, "@ --create --topic a --replica-assignment 1:2,1:2")
		write("\uFEFF" + `{"topics": [{"topic": "a"}]}`)
		out := has(replicas.Reassign, "@ --generate --topics-to-move-json-file FILE --broker-list 2,3", `"partition":1,"replicas":[3,2],"log_dirs":["any","any"]`)
		write(out[strings.LastIndex(out, `{"version"`):])
		has(replicas.Reassign, "@ --execute --reassignment-json-file FILE --throttle 99999", "Successfully started partition reassignments for a-0,a-1\n")
		has(configs.Main, "@ --describe --topic a", "follower.replication.throttled.replicas=0:3,1:3")
		has(configs.Main, "@ --describe --broker 3", "follower.replication.throttled.rate=")
		has(replicas.Reassign, "@ --verify --reassignment-json-file FILE", "a-1 is completed.\n\nClearing broker-level throttles on brokers 1,2,3\n")
		f.Prints(configs.Main, "@ --describe --topic a", "Dynamic configs for topic a are:\n")
		f.Prints(replicas.Reassign, "@ --list", "No partition reassignments found.\n")
		has(replicas.LogDirs, "@ --describe --broker-list 3 --topic-list a", `{"partition":"a-0","size":0,"offsetLag":0,"isFuture":false}`)
		f.Fails(replicas.LogDirs, "@ --describe --broker-list 4", "do not exist from --broker-list: 4")

		write(`{"partitions": [{"topic": "a", "partition": 0, "replicas": [3, 2]}]}`)
		has(replicas.Reassign, "@ --execute --reassignment-json-file FILE", "Successfully started")
		has(replicas.LeaderElection, "@ --election-type preferred --path-to-json-file FILE", "Successfully completed leader election (PREFERRED) for partitions a-0\n")
		f.Prints(replicas.LeaderElection, "@ --election-type preferred --topic a --partition 0", "Valid replica already elected for partitions a-0\n")
		f.Fails(replicas.LeaderElection, "@ --election-type unclean --topic b --partition 0", "1 replica(s) could not be elected")

		for plan, message := range map[string]string{
			`{"partitions": [{"topic": "a", "partition": 0, "replicas": null}]}`:                "Expected `JSON array` value, received null",
			`{"partitions": [{"topic": "a", "replicas": [1]}]}`:                                 "No such field exists: `partition`",
			`{"partitions": [{"topic": "a", "partition": 0, "replicas": [1], "log_dirs": []}]}`: "Size of replicas list [1]",
			`{"partitions": [{"topic": "a", "partition": 2, "replicas": [1]}]}`:                 "Unable to find partition: a-2",
			"{\n\"version\": 2}":    "Not supported version field value 2",
			"{\n\"version\": 1,\n}": "plan.json:3: ",
		} {
			write(plan)
			f.Fails(replicas.Reassign, "@ --execute --reassignment-json-file "+file, message)
		}
	})
}
