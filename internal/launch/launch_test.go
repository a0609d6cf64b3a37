package launch

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

func TestJSONLog(t *testing.T) {
	var out bytes.Buffer
	logger, err := NewLogger(&out, "INFO", "json")
	if err != nil {
		t.Fatal(err)
	}
	logger.Debug("hidden")
	logger.With("partition", topic.Partition{Topic: "t", Partition: 3}).Info("a\nb", "took", 1500*time.Millisecond, "n", 7, "isr", []int32{1, 2},
		"errs", []error{errors.New("refused")}, "password", security.Hide("hunter2"))
	want := `"level":"INFO","msg":"a\nb","partition":"t-3","took":"1.5s","n":7,"isr":[1,2],"errs":"[refused]","password":"` + security.Hidden + "\"}\n"
	if got := out.String(); !strings.HasSuffix(got, want) || strings.Count(got, "\n") != 1 {
		t.Errorf("got %s, want one line that ends with %s", got, want)
	}
}

func TestUnreadVariables(t *testing.T) {
	file := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(file, []byte("num.partitions=3\nlog.retention.hours=1\nbroker.rack=${env:KAFKA_BROKER_RACK}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	got := unreadVariables(gregor.Options{ConfigFile: file, Set: []string{"node.id=7"}}, []string{
		"KAFKA_NUM_PARTITIONS=3", "KAFKA_NODE_ID=7", "KAFKA_BROKER_RACK=a", // these have reached the configuration
		"KAFKA_OPTS=-Dx=y", "KAFKA_HEAP_OPTS=-Xmx1G", "KAFKA_HOME=/opt/kafka", "KAFKA_PORT=tcp://10.0.0.1:9092", "KAFKA_SERVICE_HOST=10.0.0.1", "NUM_PARTITIONS=1", "KAFKA_LISTENERS=",
		"KAFKA_LOG_RETENTION_HOURS=2", "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:9092", "KAFKA_CFG_PROCESS_ROLES=broker",
		"KAFKA_LISTENER_NAME_SASL__SSL_SCRAM___SHA___256_SASL_JAAS_CONFIG=secret",
	})
	want := []string{"KAFKA_ADVERTISED_LISTENERS", "KAFKA_CFG_PROCESS_ROLES", "KAFKA_LISTENER_NAME_SASL__SSL_SCRAM___SHA___256_SASL_JAAS_CONFIG", "KAFKA_LOG_RETENTION_HOURS"}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
