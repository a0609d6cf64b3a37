package kafkatools_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/configs"
	topicstool "github.com/gregor-kafka/gregor/internal/client/kafkatools/topics"
)

func TestConfigResources(t *testing.T) {
	file := filepath.Join(t.TempDir(), "settings.properties")
	if err := os.WriteFile(file, []byte("\ufeffsegment.ms=60000\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	withCluster(t, 1, "", func(f *fixture) {
		describes := func(entity, want string) {
			f.Helper()
			if got := f.Succeeds(configs.Main, "@ --describe "+entity); !strings.Contains(got, want) {
				f.Errorf("%s: got\n%swant %q", entity, got, want)
			}
		}
		f.Succeeds(topicstool.Main, "@ --create --topic a --config retention.ms=1")
		f.Prints(configs.Main, "@ --alter --topic a --add-config cleanup.policy=[compact,delete] --delete-config retention.ms", "Completed updating config for topic a.\n")
		describes("--entity-type topics", "Dynamic configs for topic a are:\n  cleanup.policy=compact,delete sensitive=false synonyms={DYNAMIC_TOPIC_CONFIG:")
		describes("--topic a --all", "  retention.ms=604800000 ")
		f.Succeeds(configs.Main, "@ --alter --topic a --add-config-file", file)
		describes("--topic a", "  segment.ms=60000 ")
		describes("--topic b", "The topic 'b' doesn't exist")
		f.Fails(configs.Main, "@ --alter --topic a --add-config cleanup.policy=compact,delete", "Invalid entity config")
		f.Fails(configs.Main, "@ --alter --topic a --add-config bogus=1", "InvalidConfigurationException")

		f.Prints(configs.Main, "@ --alter --broker-defaults --add-config log.cleaner.threads=2", "Completed updating default config for brokers in the cluster.\n")
		describes("--entity-type brokers", "Dynamic configs for broker 1 are:\nDefault configs for brokers in the cluster are:\n  log.cleaner.threads=2 ")
		f.Fails(configs.Main, "@ --alter --broker-logger 1 --add-config nothing=DEBUG", "Invalid broker logger(s): nothing")
		f.Succeeds(configs.Main, "@ --alter --group g --add-config consumer.session.timeout.ms=50000")
		describes("--entity-type groups", "synonyms={DYNAMIC_GROUP_CONFIG:consumer.session.timeout.ms=50000")
		f.Succeeds(configs.Main, "@ --alter --client-metrics m --add-config interval.ms=1000")
		describes("--entity-type client-metrics", "Dynamic configs for client-metric m are:\n  interval.ms=1000 ")
	})
}

func TestQuotasAndCredentials(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		f.Succeeds(configs.Main, "@ --alter --user bob --add-config producer_byte_rate=20000000")
		f.Succeeds(configs.Main, "@ --alter --user bob --add-config SCRAM-SHA-256=[iterations=4097,password=a=b,c]")
		f.Prints(configs.Main, "@ --describe --entity-type users", "Quota configs for user-principal 'bob' are producer_byte_rate=2.0E7\n"+
			"SCRAM credential configs for user-principal 'bob' are SCRAM-SHA-256=iterations=4097\n")
		f.Succeeds(configs.Main, "@ --alter --entity-type clients --entity-default --entity-type users --entity-name bob --add-config consumer_byte_rate=1")
		f.Prints(configs.Main, "@ --describe --user bob --client-defaults", "Quota configs for user-principal 'bob', the default client-id are consumer_byte_rate=1.0\n")
		f.Fails(configs.Main, "@ --alter --user bob --delete-config request_percentage", "Invalid config(s): request_percentage")
		f.Fails(configs.Main, "@ --alter --user bob --add-config SCRAM-SHA-256=[iterations=2000000000,password=a]", "Too many iterations")
		f.Fails(configs.Main, "@ --alter --client c --add-config SCRAM-SHA-256=[password=a]", "Only quota configs can be added")
		f.Succeeds(configs.Main, "@ --alter --user bob --delete-config SCRAM-SHA-256")
		f.Succeeds(configs.Main, "@ --alter --user bob --delete-config producer_byte_rate")
		f.Prints(configs.Main, "@ --describe --user bob", "")

		// These addresses have the same hash bucket, so their order is that of the broker's response.
		f.Succeeds(configs.Main, "@ --alter --ip 127.0.0.9 --add-config connection_creation_rate=1")
		f.Succeeds(configs.Main, "@ --alter --ip-defaults --add-config connection_creation_rate=2")
		for range 8 {
			f.Prints(configs.Main, "@ --describe --entity-type ips", "Quota configs for the default ip are connection_creation_rate=2.0\n"+
				"Quota configs for ip '127.0.0.9' are connection_creation_rate=1.0\n")
		}
	})
}
