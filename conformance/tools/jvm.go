package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// mainClass returns the class that Kafka's script of that name runs, or "".
func mainClass(tool string) string {
	const tools = "org.apache.kafka.tools."
	return map[string]string{
		"kafka-acls":                   tools + "AclCommand",
		"kafka-broker-api-versions":    tools + "BrokerApiVersionsCommand",
		"kafka-cluster":                tools + "ClusterTool",
		"kafka-configs":                tools + "ConfigCommand",
		"kafka-console-consumer":       tools + "consumer.ConsoleConsumer",
		"kafka-console-producer":       tools + "ConsoleProducer",
		"kafka-console-share-consumer": tools + "consumer.ConsoleShareConsumer",
		"kafka-consumer-groups":        tools + "consumer.group.ConsumerGroupCommand",
		"kafka-consumer-perf-test":     tools + "ConsumerPerformance",
		"kafka-delete-records":         tools + "DeleteRecordsCommand",
		"kafka-dump-log":               tools + "DumpLogSegments",
		"kafka-features":               tools + "FeatureCommand",
		"kafka-get-offsets":            tools + "GetOffsetShell",
		"kafka-groups":                 tools + "GroupsCommand",
		"kafka-leader-election":        tools + "LeaderElectionCommand",
		"kafka-log-dirs":               tools + "LogDirsCommand",
		"kafka-metadata-quorum":        tools + "MetadataQuorumCommand",
		"kafka-producer-perf-test":     tools + "ProducerPerformance",
		"kafka-reassign-partitions":    tools + "reassign.ReassignPartitionsCommand",
		"kafka-server-start":           "kafka.Kafka",
		"kafka-share-groups":           tools + "consumer.group.ShareGroupCommand",
		"kafka-storage":                "kafka.tools.StorageTool",
		"kafka-streams-groups":         tools + "streams.StreamsGroupCommand",
		"kafka-topics":                 tools + "TopicCommand",
		"kafka-transactions":           tools + "TransactionsCommand",
	}[strings.TrimSuffix(tool, ".sh")]
}

// A jvm runs Kafka's tools in one process, with java/Tools.java.
type jvm struct {
	jars, sources string
	toolsJar      string
	otherJars     []string

	mu      sync.Mutex
	process *process
	calls   io.Writer
}

func newJVM(jars, sources string) (*jvm, error) {
	j := &jvm{jars: jars, sources: sources}
	own, _ := filepath.Glob(filepath.Join(jars, "kafka-tools-[0-9]*.jar"))
	if len(own) != 1 {
		return nil, fmt.Errorf("%s must have one kafka-tools jar, but has %d", jars, len(own))
	}
	j.toolsJar = own[0]
	all, _ := filepath.Glob(filepath.Join(jars, "*.jar"))
	j.otherJars = slices.DeleteFunc(all, func(jar string) bool { return jar == j.toolsJar })
	return j, nil
}

func (j *jvm) command(args ...string) *exec.Cmd {
	return exec.Command("java", append([]string{
		"-Xmx1g", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-Dfile.encoding=UTF-8", "-Duser.timezone=UTC",
		"-Dlog4j2.configurationFile=" + filepath.Join(j.sources, "tools-log4j2.xml"),
	}, args...)...)
}

// separate returns the command that runs a tool in a JVM of its own.
func (j *jvm) separate(words []string) *exec.Cmd {
	return j.command(append([]string{"-cp", filepath.Join(j.jars, "*"), mainClass(words[0])}, words[1:]...)...)
}

// send writes a line to the shared JVM. It starts the JVM if none is running.
func (j *jvm) send(line string) (_ *process, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.process == nil || j.process.ended() {
		cmd := j.command("-Dtools.trap.exit=true", "-cp", strings.Join(j.otherJars, ":"), filepath.Join(j.sources, "Tools.java"), j.toolsJar)
		if j.calls, err = cmd.StdinPipe(); err != nil {
			return nil, err
		}
		if j.process, err = startProcess(cmd); err != nil {
			return nil, err
		}
	}
	_, err = fmt.Fprintln(j.calls, line)
	return j.process, err
}

func (j *jvm) close() {
	if j.process != nil {
		j.process.kill()
	}
}

// A javaCall is a tool that runs in the shared JVM.
type javaCall struct {
	jvm     *jvm
	process *process
	dir     string
}

// start runs a tool. The empty directory dir takes its arguments and standard streams.
func (j *jvm) start(dir string, words []string, stdin string) (running, error) {
	call := strings.Join(append([]string{mainClass(words[0])}, words[1:]...), "\x00") + "\x00"
	err := errors.Join(os.WriteFile(filepath.Join(dir, "5"), []byte(call), 0o644), os.WriteFile(filepath.Join(dir, "7"), []byte(stdin), 0o644))
	if err != nil {
		return nil, err
	}
	p, err := j.send(dir)
	return &javaCall{j, p, dir}, err
}

func (c *javaCall) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(c.dir, name)) // the JVM may not have created the file yet
	return string(text)
}

func (c *javaCall) interrupt() {
	if !c.process.ended() {
		_, _ = c.jvm.send("stop\t" + c.dir) // wait reports a JVM that has ended
	}
}

func (c *javaCall) wait(ctx context.Context) (result, error) {
	for {
		if status, ok := strings.CutSuffix(c.read("6"), "\n"); ok {
			code, err := strconv.Atoi(status)
			return result{c.read("8"), c.read("9"), code & 0xff}, err
		}
		select {
		case <-time.After(5 * time.Millisecond):
		case <-c.process.done:
			r, _ := c.process.wait(ctx)
			if output := c.read("8") + c.read("9"); output == "" {
				return r, errors.New("the JVM has ended")
			}
			return result{c.read("8"), c.read("9"), r.code}, nil // the tool called System.exit
		case <-ctx.Done():
			c.interrupt()
			return result{c.read("8"), c.read("9"), -1}, fmt.Errorf("the Java tool did not end: %w", ctx.Err())
		}
	}
}
