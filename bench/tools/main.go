// Command tools times whole processes of gregor's Kafka-named tools and of Kafka's tools, against the same broker:
//
//	make build && bench/kafka.sh    # builds gregor and fetches Kafka's jars
//	go -C bench run ./tools -gregor ../gregor [-jars FOLDER] [-runs N] [TOOL...]
//
// It prints the median wall-clock and CPU times, and their ratios. The JVM gets the options of kafka-run-class.sh, but
// is started without that script, which favors Kafka. The broker runs in this process.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor"
)

// An invocation is one row of the result. In args, @ stands for --bootstrap-server and the broker's address.
type invocation struct{ tool, class, args string }

func invocations() []invocation {
	const tools = "org.apache.kafka.tools."
	return []invocation{
		{"kafka-topics", tools + "TopicCommand", "@ --list"},
		{"kafka-topics", tools + "TopicCommand", "@ --describe --topic orders"},
		{"kafka-topics", tools + "TopicCommand", "@ --create --if-not-exists --topic orders"},
		{"kafka-broker-api-versions", tools + "BrokerApiVersionsCommand", "@"},
		{"kafka-configs", tools + "ConfigCommand", "@ --describe --topic orders --all"},
		{"kafka-acls", tools + "AclCommand", "@ --list"},
		{"kafka-get-offsets", tools + "GetOffsetShell", "@ --topic orders"},
		{"kafka-console-producer", tools + "ConsoleProducer", "@ --topic orders"},
		{"kafka-console-consumer", tools + "consumer.ConsoleConsumer", "@ --topic orders --from-beginning --max-messages 1"},
		{"kafka-consumer-groups", tools + "consumer.group.ConsumerGroupCommand", "@ --list"},
		{"kafka-cluster", tools + "ClusterTool", "cluster-id @"},
		{"kafka-features", tools + "FeatureCommand", "@ describe"},
		{"kafka-log-dirs", tools + "LogDirsCommand", "@ --describe"},
		{"kafka-metadata-quorum", tools + "MetadataQuorumCommand", "@ describe --status"},
		{"kafka-reassign-partitions", tools + "reassign.ReassignPartitionsCommand", "@ --list"},
		{"kafka-transactions", tools + "TransactionsCommand", "@ list"},
		{"kafka-storage", "kafka.tools.StorageTool", "random-uuid"},
	}
}

const jvmOptions = "-Xmx256M -server -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35 " +
	"-XX:+ExplicitGCInvokesConcurrent -XX:MaxInlineLevel=15 -Djava.awt.headless=true"

type bench struct {
	gregor, jars string
	runs         int
	dir, broker  string
}

func main() {
	var b bench
	flag.StringVar(&b.gregor, "gregor", "gregor", "path of the gregor binary")
	flag.StringVar(&b.jars, "jars", "../conformance/.work/java-4.4.0", "folder with Kafka's jars")
	flag.IntVar(&b.runs, "runs", 5, "runs of each tool")
	flag.Parse()
	if err := b.run(context.Background(), flag.Args()); err != nil {
		log.Fatal(err)
	}
}

func (b *bench) run(ctx context.Context, only []string) (err error) {
	if b.runs < 1 {
		return errors.New("-runs: want at least 1")
	}
	for _, name := range only {
		if !slices.ContainsFunc(invocations(), func(in invocation) bool { return in.tool == name }) {
			return fmt.Errorf("no benchmark for %s", name)
		}
	}
	if b.dir, err = os.MkdirTemp("", "gregor-bench-"); err != nil {
		return err
	}
	defer os.RemoveAll(b.dir)
	broker, err := gregor.Start(ctx, gregor.Options{DataDir: filepath.Join(b.dir, "data"), Listen: "127.0.0.1:0", Set: []string{
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
		"group.initial.rebalance.delay.ms=0",
	}})
	if err != nil {
		return err
	}
	defer broker.Close(ctx)
	b.broker = broker.Addr()
	for _, args := range [][]string{
		{"install-tools", b.dir}, {"topics", "create", "orders", "--partitions", "3", "-b", b.broker}, {"produce", "orders", "-b", b.broker},
	} {
		if _, err := measure(b.gregor, args); err != nil {
			return err
		}
	}
	fmt.Println("| invocation | gregor | Kafka | ratio | gregor, CPU | Kafka, CPU | ratio |\n|---|---|---|---|---|---|---|")
	for _, in := range invocations() {
		if len(only) == 0 || slices.Contains(only, in.tool) {
			if err := b.compare(in); err != nil {
				return err
			}
		}
	}
	return nil
}

// compare alternates between the two tools, so that a change of the machine's load affects both.
func (b *bench) compare(in invocation) error {
	args := strings.Fields(strings.ReplaceAll(in.args, "@", "--bootstrap-server "+b.broker))
	javaArgs := slices.Concat(strings.Fields(jvmOptions), []string{"-cp", filepath.Join(b.jars, "*"), in.class}, args)
	var ours, kafkas []timing
	for range b.runs {
		first, err := measure(filepath.Join(b.dir, in.tool), args)
		if err != nil {
			return err
		}
		second, err := measure("java", javaArgs)
		if err != nil {
			return err
		}
		ours, kafkas = append(ours, first), append(kafkas, second)
	}
	fmt.Printf("| `%s` |", strings.Join(strings.Fields(in.tool+" "+strings.ReplaceAll(in.args, "@", "")), " "))
	for _, millis := range []func(timing) float64{timing.wallMillis, timing.cpuMillis} {
		a, k := median(ours, millis), median(kafkas, millis)
		fmt.Printf(" %.1f ms | %.0f ms | %.0f |", a, k, k/a)
	}
	fmt.Println()
	return nil
}

type timing struct{ wall, cpu time.Duration }

func (t timing) wallMillis() float64 { return t.wall.Seconds() * 1000 }
func (t timing) cpuMillis() float64  { return t.cpu.Seconds() * 1000 }

// measure runs a program, which must succeed, with one line of input.
func measure(program string, args []string) (timing, error) {
	cmd := exec.Command(program, args...)
	cmd.Stdin = strings.NewReader("hello\n")
	start := time.Now()
	if output, err := cmd.CombinedOutput(); err != nil {
		return timing{}, fmt.Errorf("%s: %w\n%s", cmd, err, output)
	}
	return timing{time.Since(start), cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()}, nil
}

func median(timings []timing, value func(timing) float64) float64 {
	values := make([]float64, len(timings))
	for i, t := range timings {
		values[i] = value(t)
	}
	slices.Sort(values)
	return values[len(values)/2]
}
