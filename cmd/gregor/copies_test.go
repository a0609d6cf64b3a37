package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/testkit/recordgen"
)

// Each way to copy a topic with commands preserves the keys, the values and the headers.
func TestCopiesPreserveRecords(t *testing.T) {
	data, backups, restored := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "data")
	address := gregortest.NewBroker(t, gregortest.DataDir(data)).Addr()
	t.Setenv("GREGOR_BROKER", address)
	connect := func(address string, opts ...kgo.Opt) *kgo.Client {
		client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(address))...)
		if err != nil {
			t.Fatal(err)
		}
		return client
	}
	check := func(address, name string) {
		t.Helper()
		recordgen.Check(t, name, recordgen.Consume(t, connect(address, kgo.ConsumeTopics(name))))
	}
	mustRun(t, "", "topics create t --partitions 1")
	producer := connect(address)
	defer producer.Close()
	if err := producer.ProduceSync(t.Context(), recordgen.Records("t")...).FirstErr(); err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct{ name, export, flags string }{
		{"readable", "consume t --to-end -o json", "--json"},
		{"readable-as-text", "consume t --to-end -o jsonl", "--input-format json"},
		{"base64", "consume t --to-end --json", "--json"},
		{"dump", "dump --json " + filepath.Join(data, "t-0"), "--json"},
	} {
		exported, file := mustRun(t, "", c.export), filepath.Join(t.TempDir(), "records.jsonl")
		if err := os.WriteFile(file, []byte(exported), 0o600); err != nil {
			t.Fatal(err)
		}
		for name, input := range map[string]string{c.name + "-pipe": "-", c.name + "-file": file} {
			mustRun(t, "", "topics create "+name+" --partitions 1")
			mustRun(t, exported, "produce "+name+" "+input+" "+c.flags)
			check(address, name)
		}
	}

	mustRun(t, "", "backup create "+backups+" --topics t")
	mustRun(t, "", "backup restore "+backups+" --topics t --suffix .restored")
	check(address, "t.restored")
	mustRun(t, "", "backup restore "+backups+" --data "+restored)
	check(gregortest.NewBroker(t, gregortest.DataDir(restored)).Addr(), "t")
}
