// Package kafkatools runs gregor under the names of Kafka's scripts, such as kafka-topics.sh. Each tool takes the
// options of the release that tool.KafkaVersion names, and has its output and exit codes. The tools are in the
// subpackages, and use only the Kafka protocol and Kafka's file formats, so they also work with Apache Kafka.
package kafkatools

import (
	"runtime"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/acls"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/apiversions"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/cluster"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/configs"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/console"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/dumplog"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/features"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/getoffsets"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/groups"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/metadataquorum"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/replicas"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/serverstart"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/storage"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/topics"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/transactions"
)

// A Tool is one of Kafka's scripts.
type Tool struct {
	Name string // without .sh
	Main tool.Main
}

// All returns the tools, sorted by name.
func All() []Tool {
	return []Tool{
		{"kafka-acls", acls.Main},
		{"kafka-broker-api-versions", apiversions.Main},
		{"kafka-cluster", cluster.Main},
		{"kafka-configs", configs.Main},
		{"kafka-console-consumer", console.Consumer},
		{"kafka-console-producer", console.Producer},
		{"kafka-console-share-consumer", console.ShareConsumer},
		{"kafka-consumer-groups", groups.Consumer},
		{"kafka-consumer-perf-test", console.ConsumerPerfTest},
		{"kafka-delete-records", replicas.DeleteRecords},
		{"kafka-dump-log", dumplog.Main},
		{"kafka-features", features.Main},
		{"kafka-get-offsets", getoffsets.Main},
		{"kafka-groups", groups.List},
		{"kafka-leader-election", replicas.LeaderElection},
		{"kafka-log-dirs", replicas.LogDirs},
		{"kafka-metadata-quorum", metadataquorum.Main},
		{"kafka-producer-perf-test", console.ProducerPerfTest},
		{"kafka-reassign-partitions", replicas.Reassign},
		{serverstart.Name, serverstart.Main},
		{"kafka-server-stop", serverstart.Stop},
		{"kafka-share-groups", groups.Share},
		{"kafka-storage", storage.Main},
		{"kafka-streams-groups", groups.Streams},
		{"kafka-topics", topics.Main},
		{"kafka-transactions", transactions.Main},
	}
}

// Lookup returns the tool that a program name or path refers to, with or without .sh, .bat or .exe.
func Lookup(program string) (Tool, bool) {
	name := program[strings.LastIndexAny(program, `/\`)+1:]
	if runtime.GOOS == "windows" {
		name = strings.ToLower(name) // a search of PATH appends .EXE
	}
	for _, suffix := range []string{".exe", ".bat", ".sh"} {
		name = strings.TrimSuffix(name, suffix)
	}
	for _, t := range All() {
		if t.Name == name {
			return t, true
		}
	}
	return Tool{}, false
}

// Find returns the tool that a command line runs, and the tool's arguments. The tool is named either by the program
// name, as in "kafka-topics.sh --list", or by the first argument, as in "gregor kafka-topics --list".
func Find(argv []string) (_ Tool, args []string, ok bool) {
	for i, word := range argv[:min(len(argv), 2)] {
		if t, ok := Lookup(word); ok {
			return t, argv[i+1:], true
		}
	}
	return Tool{}, nil, false
}
