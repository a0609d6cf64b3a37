package kafkatools_test

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/broker/envconfig"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/serverstart"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// An interruptingLog interrupts the tool once it reports its startup.
type interruptingLog struct {
	bytes.Buffer
	interrupt func()
}

func (l *interruptingLog) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("Kafka Server started")) {
		l.interrupt()
	}
	return l.Buffer.Write(line)
}

func TestServerStart(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "server.properties")
	if err := os.WriteFile(file, []byte("node.id=1\nlisteners=PLAINTEXT://127.0.0.1:0\nlog.dirs="+filepath.ToSlash(dir)+"/data\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	f := func(wantCode int, wantOut, wantErr string, args ...string) {
		t.Helper()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		stdout, stderr := &interruptingLog{interrupt: cancel}, new(bytes.Buffer)
		code := serverstart.Main(ctx, &tool.Env{Stdout: stdout, Stderr: stderr, Getenv: func(string) string { return "" }}, args)
		if code != wantCode || !strings.Contains(stdout.String(), wantOut) || !strings.Contains(stderr.String(), wantErr) {
			t.Errorf("%q: exit code %d\n%s\n%s", args, code, stdout, stderr)
		}
	}
	f(0, "[KafkaRaftServer nodeId=7] Kafka Server started", "", file, "--override", "node.id=5", "--override=node.id=7")
	f(1, "num.partitions=many", "", file, "--override", "num.partitions=many")
	f(1, "missing.properties", "", "missing.properties")
	f(1, "", "missing.properties", "-daemon", "missing.properties")
	f(1, "USAGE", "")
	f(1, "", "USAGE", "-daemon")
	f(1, "", "--override", "--help")
	f(0, tool.KafkaVersion, "", "--version")
	f(1, "", "Found non argument parameters: a,b", file, "a", "b")
	f(1, "", "is not a recognized option", file, "--nothing")

	// Only a printed configuration that lacks its secrets takes settings from the variables.
	t.Setenv("KAFKA_NUM_PARTITIONS", "many")
	f(0, "Kafka Server started", "", file, "--override", "node.id=7")
	if err := os.WriteFile(file, []byte("log.dirs="+filepath.ToSlash(dir)+"/data\n# ssl.key.password"+envconfig.OmittedSecret), 0o600); err != nil {
		t.Fatal(err)
	}
	f(1, "KAFKA_NUM_PARTITIONS", "", file)
}
