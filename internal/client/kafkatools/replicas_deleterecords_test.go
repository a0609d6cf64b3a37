package kafkatools_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/console"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/replicas"
)

func TestDeleteRecords(t *testing.T) {
	path := filepath.Join(t.TempDir(), "offsets.json")
	withCluster(t, 1, "", func(f *fixture) {
		with := func(partitions string) string {
			if err := os.WriteFile(path, []byte(`{"partitions":[`+partitions+`]}`), 0o644); err != nil {
				f.Fatal(err)
			}
			return "@ --offset-json-file " + path
		}
		f.Stdin = "a\nb\nc\n"
		f.Succeeds(console.Producer, "@ --topic t")
		const entry = `{"topic":"t","partition":0,"offset":2}`
		f.Fails(replicas.DeleteRecords, with(entry+","+entry), "duplicate topic partitions: t-0")
		f.Fails(replicas.DeleteRecords, with(`{"topic":"t","partition":0}`), "No such field exists: `offset`")
		f.Prints(replicas.DeleteRecords, with(entry+`,{"topic":"t","partition":1,"offset":0}`), "Executing records delete operation\n"+
			"Records delete operation completed:\npartition: t-0\tlow_watermark: 2\n"+
			"partition: t-1\terror: org.apache.kafka.common.errors.UnknownTopicOrPartitionException: This server does not host this topic-partition.\n")
		f.Prints(console.Consumer, "@ --topic t --partition 0 --from-beginning --timeout-ms 1000", "c\n")
	})
}
