package envconfig

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/vfs"
)

// A scene is an environment with its files, and the expected result.
type scene struct {
	name    string
	env     string            // one variable per line, or separated by " | "
	files   map[string]string // by path
	mounts  []string          // each "POINT [ro] [anonymous]"
	set     []string
	outside bool // not in the image

	keys     string   // like env: key=value; a key alone must not be set
	problems []string // the start of each error and warning, in any order, as "severity SOURCE: message"
}

func items(text string) (list []string) {
	for line := range strings.Lines(strings.ReplaceAll(text, " | ", "\n")) {
		if line = strings.TrimSpace(line); line != "" {
			list = append(list, strings.ReplaceAll(line, "⏎", "\n"))
		}
	}
	return list
}

func (s scene) load(t *testing.T) *Result {
	t.Helper()
	fsys := vfs.NewMem()
	write := func(name, text string) {
		if err := vfs.MkdirAll(fsys, path.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := vfs.WriteFileAtomic(fsys, name, []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	if !s.outside {
		write(imageMarker, "")
	}
	for name, text := range s.files {
		write(name, text)
	}
	info := "1 0 0:1 / / rw,relatime - overlay overlay rw\n"
	for _, m := range s.mounts {
		words, volume, mode := strings.Fields(m), "data", "rw"
		if slices.Contains(words, "anonymous") {
			volume = strings.Repeat("0a", 32)
		}
		if slices.Contains(words, "ro") {
			mode = "ro"
		}
		info += fmt.Sprintf("2 1 8:1 /var/lib/docker/volumes/%s/_data %s %s,relatime - ext4 /dev/sda1 rw\n", volume, words[0], mode)
	}
	write("/proc/self/mountinfo", info)
	r, err := Load(config.Input{FS: fsys, Overrides: s.set, Defaults: config.NodeDefaults()}, append(items(s.env), "PATH=/bin"), "")
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// secretWord is part of every password in these tests.
const secretWord = "hunter2"

func (s scene) check(t *testing.T) *Result {
	t.Helper()
	r := s.load(t)
	for _, item := range items(s.keys) {
		key, want, set := strings.Cut(item, "=")
		if r.Broker.IsSet(key) != set {
			t.Errorf("%s: set is %t, want %t", key, !set, set)
		} else if got, _ := r.Broker.Get(key); set && got != want {
			t.Errorf("%s=%s, want %s", key, got, want)
		}
	}
	missing := slices.Clone(s.problems)
	for _, p := range r.Report.Problems() {
		line := fmt.Sprintf("%s %s: %v", p.Severity, p.Where(), p.Err)
		if i := slices.IndexFunc(missing, func(want string) bool { return strings.HasPrefix(line, want) }); i >= 0 {
			missing = slices.Delete(missing, i, i+1)
		} else if p.Severity != config.SeverityInfo {
			t.Errorf("unexpected: %s", line)
		}
	}
	for _, want := range missing {
		t.Errorf("missing: %s", want)
	}
	if shown := fmt.Sprint(r.Report.Origins(), r.Report.Problems(), r.AddSCRAM); strings.Contains(shown, secretWord) {
		t.Errorf("a secret is shown: %s", shown)
	}
	return r
}

func checkScenes(t *testing.T, scenes []scene) {
	for _, s := range scenes {
		t.Run(s.name, func(t *testing.T) { s.check(t) })
	}
}

func TestNames(t *testing.T) {
	checkScenes(t, []scene{{
		name: "naming rule",
		env: `KAFKA_NUM_PARTITIONS=3 | KAFKA_LISTENERS=MY_NET://:1,TC-0://:2 | KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=MY_NET:PLAINTEXT,TC-0:PLAINTEXT
			KAFKA_LISTENER_NAME_MY__NET_MAX_CONNECTIONS=5 | KAFKA_LISTENER_NAME_TC___0_MAX_CONNECTIONS=6 | KAFKA_LOG_KAFKA_RETENTION_HOURS=7`,
		keys: "num.partitions=3 | listener.name.my_net.max.connections=5 | listener.name.tc-0.max.connections=6 | log.retention.hours=7",
	}, {
		name: "single underscores in listeners and mechanisms",
		env: `KAFKA_LISTENERS=SASL_PLAINTEXT://:1 | KAFKA_LISTENER_NAME_SASL_PLAINTEXT_SCRAM_SHA_256_SASL_JAAS_CONFIG=a
			KAFKA_LISTENER_NAME_SASL_PLAINTEXT_SCRAM-SHA-512_SASL_JAAS_CONFIG=b`,
		keys: "listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=a | listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config=b",
	}, {
		name: "variables of the JVM and the images",
		env: `KAFKA_HEAP_OPTS=-Xmx1G | KAFKA_VERSION=4 | KAFKA_OPTS=-Da=b | KAFKA_JMX_HOSTNAME=h | KAFKA_LOG4J_LOGGERS=a=b | KAFKA_LOG4J_ROOT_LOGLEVEL=WARN
			KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE=false | ALLOW_PLAINTEXT_LISTENER=yes | KAFKA_ENABLE_KRAFT=yes | KAFKA_CLIENT_LISTENER_NAME=A`,
	}, {
		name: "Kubernetes services",
		env: `KAFKA_PORT=tcp://10.0.0.1:9092 | KAFKA_SERVICE_HOST=10.0.0.1 | KAFKA_SERVICE_PORT=9092 | KAFKA_SERVICE_PORT_TCP_CLIENT=9092
			KAFKA_PORT_9092_TCP=tcp://10.0.0.1:9092 | KAFKA_PORT_9092_TCP_ADDR=10.0.0.1 | KAFKA_PORT_9092_TCP_PORT=9092 | KAFKA_PORT_9092_TCP_PROTO=tcp
			KAFKA_0_EXTERNAL_PORT=tcp://10.0.0.2:9094 | KAFKA_HEADLESS_SERVICE_HOST=10.0.0.3 | KAFKA_JMX_PORT=tcp://10.0.0.4:5556 | KAFKA_CFG_PORT_53_UDP_ADDR=a`,
		keys: "port | advertised.listeners=PLAINTEXT://localhost:9092",
	}, {
		name: "empty values",
		env:  "KAFKA_ZOOKEEPER_CONNECT= | KAFKA_NODE_ID= | KAFKA_LISTENERS= | KAFKA_LOG_DIRS= | KAFKA_NOPE= | CLUSTER_ID= | KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM=",
		keys: "node.id | listeners=PLAINTEXT://:9092 | log.dirs=/var/lib/kafka/data | ssl.endpoint.identification.algorithm=",
	}, {
		name: "escapes and line breaks",
		env:  `KAFKA_SSL_KEYSTORE_KEY=a\nb⏎c\\d | KAFKA_SASL_JAAS_CONFIG=m required \⏎   a="b";⏎ | KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://h:1,`,
		keys: `ssl.keystore.key=a⏎b⏎c\d | sasl.jaas.config=m required a="b"; | advertised.listeners=PLAINTEXT://h:1`,
	}, {
		name:  "values from files",
		env:   "KAFKA_SSL_KEY_PASSWORD_FILE=/run/p | KAFKA_GREGOR_SASL_JAAS_FILE=/run/p | KAFKA_SSL_KEYSTORE_PASSWORD_FILE=hunter2 | KAFKA_BROKER_RACK_FILE=/run/none",
		files: map[string]string{"/run/p": "hunter2\\n\r\n"},
		keys:  `ssl.key.password=hunter2\n | gregor.sasl.jaas.file=/run/p`,
		problems: []string{
			"error KAFKA_SSL_KEYSTORE_PASSWORD_FILE: want the path", "error KAFKA_BROKER_RACK_FILE: open /run/none",
		},
	}})
}

func TestMistakes(t *testing.T) {
	const unknown = ": unknown variable, ignored ("
	checkScenes(t, []scene{{
		name: "misspelled",
		env: `KAFKA_NUM_PARTITONS=1 | KAFKA_SEGMENT_MS=1 | KAKFA_NODE_ID=1 | kafka_num_partitions=a | CLUSTERID=a | KAFKA_CERTIFICATE_PASWORD=hunter2
			KAFKA_LISTENER_NAME_PLAINTEXT_MAX_CONECTIONS=1 | KAFKA_LISTENER_NAME_PLAINTXT_MAX_CONNECTIONS=1 | KAFKA_LOG4J_ROOT_LOGLEVEL=LOUD`,
		problems: []string{
			"warning KAFKA_NUM_PARTITONS" + unknown + "did you mean KAFKA_NUM_PARTITIONS?)",
			"warning KAFKA_SEGMENT_MS" + unknown + "it names a topic key; did you mean KAFKA_LOG_ROLL_MS?)",
			"warning KAKFA_NODE_ID" + unknown + "did you mean KAFKA_NODE_ID?)",
			"warning kafka_num_partitions" + unknown + "did you mean KAFKA_NUM_PARTITIONS?)",
			"warning CLUSTERID" + unknown + "did you mean CLUSTER_ID?)",
			"warning KAFKA_CERTIFICATE_PASWORD" + unknown + "did you mean KAFKA_CERTIFICATE_PASSWORD?)",
			"warning KAFKA_LISTENER_NAME_PLAINTEXT_MAX_CONECTIONS" + unknown + "did you mean KAFKA_LISTENER_NAME_PLAINTEXT_MAX_CONNECTIONS?)",
			"warning KAFKA_LISTENER_NAME_PLAINTXT_MAX_CONNECTIONS: no effect, because it names none of the listeners PLAINTEXT",
			`warning KAFKA_LOG4J_ROOT_LOGLEVEL: "LOUD" is not a log level`,
		},
	}, {
		name: "misspelled in Bitnami's dialect",
		env:  "KAFKA_CFG_NUM_PARTITONS=1 | KAFKA_CGF_NODE_ID=1 | KAFKA_CFG_CLIENT_USERS=a",
		problems: []string{
			"warning KAFKA_CFG_NUM_PARTITONS" + unknown + "did you mean KAFKA_CFG_NUM_PARTITIONS?)",
			"warning KAFKA_CGF_NODE_ID" + unknown + "did you mean KAFKA_CFG_NODE_ID?)",
			"warning KAFKA_CFG_CLIENT_USERS" + unknown + "did you mean KAFKA_CLIENT_USERS?)",
		},
	}, {
		name: "invalid values",
		env:  `KAFKA_NUM_PARTITIONS=many | KAFKA_LOG_DIRS="/data" | CLUSTER_ID=${ID} | KAFKA_SSL_KEY_PASSWORD=hunter2\u12`,
		problems: []string{
			"error KAFKA_NUM_PARTITIONS: num.partitions=many", `error KAFKA_LOG_DIRS: log.dirs="/data": the quotes`, `error CLUSTER_ID: "${ID}": want`,
			"error KAFKA_SSL_KEY_PASSWORD: a backslash",
		},
	}, {
		name: "contradictions between keys",
		env:  "KAFKA_NODE_ID=1 | KAFKA_BROKER_ID=2 | KAFKA_LISTENERS=PLAINTEXT://:1 | KAFKA_ADVERTISED_LISTENERS=OUT://h:1 | KAFKA_INTER_BROKER_LISTENER_NAME=IN",
		problems: []string{
			"error KAFKA_NODE_ID, KAFKA_BROKER_ID: node.id=1 and broker.id=2", "error KAFKA_ADVERTISED_LISTENERS, KAFKA_LISTENERS: advertised.listeners: listener OUT",
			"warning KAFKA_INTER_BROKER_LISTENER_NAME: IN is not one of the listeners",
		},
	}, {
		name: "the remedy is a variable",
		env:  "KAFKA_ADVERTISED_LISTENERS=OUT://h:1",
		problems: []string{"error KAFKA_ADVERTISED_LISTENERS: listeners: no protocol for listener OUT: add OUT:PLAINTEXT (or SSL, SASL_PLAINTEXT or SASL_SSL) " +
			"to listener.security.protocol.map (not set: KAFKA_LISTENER_SECURITY_PROTOCOL_MAP)"},
	}, {
		name: "two variables for one key",
		env:  "KAFKA_NUM_PARTITIONS=2 | KAFKA_CFG_NUM_PARTITIONS=3 | KAFKA_BROKER_RACK=a | KAFKA_CFG_BROKER_RACK=b | KAFKA_NODE_ID=1 | KAFKA_CFG_NODE_ID=1",
		keys: "num.partitions=2 | broker.rack=b",
		problems: []string{
			"warning KAFKA_NUM_PARTITIONS, KAFKA_CFG_NUM_PARTITIONS: these variables set", "warning KAFKA_CFG_BROKER_RACK, KAFKA_BROKER_RACK: these variables set",
		},
	}, {
		name: "a cluster without voters",
		env:  "KAFKA_PROCESS_ROLES=broker | KAFKA_DEFAULT_REPLICATION_FACTOR=3",
		problems: []string{
			"error KAFKA_PROCESS_ROLES: a node that is only a broker needs KAFKA_CONTROLLER_QUORUM_VOTERS",
			"warning KAFKA_DEFAULT_REPLICATION_FACTOR: default.replication.factor=3 needs 3 brokers, but this node runs alone, because KAFKA_CONTROLLER_QUORUM_VOTERS is",
		},
	}, {
		name:     "a voter that is only a broker",
		env:      "KAFKA_PROCESS_ROLES=broker | KAFKA_NODE_ID=1 | KAFKA_CONTROLLER_QUORUM_VOTERS=1@c:9093",
		problems: []string{"error KAFKA_PROCESS_ROLES, KAFKA_CONTROLLER_QUORUM_VOTERS: node 1 is among the voters"},
	}, {
		name: "features that gregor lacks",
		env: `KAFKA_CREATE_TOPICS=a:1:1 | KAFKA_JMX_PORT=9101 | KAFKA_REST_HOST_NAME=a | KAFKA_REST_LISTENERS=b | CONFLUENT_METRICS_ENABLE=true | HOSTNAME_COMMAND=a
			KAFKA_CONFLUENT_LICENSE=hunter2 | KAFKA_METRIC_REPORTERS=a.B | KAFKA_OPTS=-javaagent:/a.jar | KAFKA_BROKER_ID_COMMAND=hostname`,
		problems: []string{
			"warning KAFKA_CREATE_TOPICS: no effect", "warning KAFKA_JMX_PORT: no effect", "warning KAFKA_REST_HOST_NAME, KAFKA_REST_LISTENERS: no effect",
			"warning CONFLUENT_METRICS_ENABLE, KAFKA_CONFLUENT_LICENSE: no effect", "warning HOSTNAME_COMMAND: no effect", "warning KAFKA_METRIC_REPORTERS: metric.reporters",
			"warning KAFKA_OPTS: -javaagent", "error KAFKA_BROKER_ID_COMMAND: gregor runs no commands",
		},
	}})
}

func TestPrecedence(t *testing.T) {
	const file = "num.partitions=1\nbroker.rack=file\nlog.retention.hours=1\nsuper.users=User:a\n"
	const env = "KAFKA_NUM_PARTITIONS=2 | KAFKA_LOG_RETENTION_HOURS=2 | KAFKA_SUPER_USERS= | KAFKA_NODE_ID=2"
	set := []string{"log.retention.hours=3"}
	r := scene{
		env: env, set: set, files: map[string]string{apacheConfigFile: file},
		keys: "broker.rack=file | num.partitions=2 | log.retention.hours=3 | super.users= | advertised.listeners",
	}.check(t)
	for key, want := range map[string]string{
		"broker.rack": apacheConfigFile + ":2", "num.partitions": "KAFKA_NUM_PARTITIONS", "log.retention.hours": "--set", "log.dirs": "default",
	} {
		if !slices.ContainsFunc(r.Report.Origins(), func(o config.Origin) bool { return o.Key == key && o.Source == want }) {
			t.Errorf("%s does not come from %s: %v", key, want, r.Report.Origins())
		}
	}
	scene{
		env: env, set: set, files: map[string]string{bitnamiMountedDir + "/server.properties": file},
		keys:     "num.partitions=1 | log.retention.hours=3 | node.id=2",
		problems: []string{"warning KAFKA_NUM_PARTITIONS: no effect", "warning KAFKA_LOG_RETENTION_HOURS: no effect", "warning KAFKA_SUPER_USERS: no effect"},
	}.check(t)
}

func TestListeners(t *testing.T) {
	const protocols = " | KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=IN:PLAINTEXT,OUT:PLAINTEXT,CONTROLLER:PLAINTEXT | KAFKA_INTER_BROKER_LISTENER_NAME=IN"
	const derived = "KAFKA_ADVERTISED_LISTENERS=IN://kafka:29092,OUT://localhost:9092" + protocols
	const dynamic = "KAFKA_CFG_PROCESS_ROLES=broker,controller | KAFKA_CFG_LISTENERS=INTERNAL://:9092,CONTROLLER://:9093 | " +
		"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=INTERNAL:PLAINTEXT | KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=a:9093 | "
	checkScenes(t, []scene{
		{name: "nothing set", keys: "listeners=PLAINTEXT://:9092 | advertised.listeners=PLAINTEXT://localhost:9092 | log.dirs=/var/lib/kafka/data"},
		{name: "nothing set outside the image", outside: true, keys: "listeners=PLAINTEXT://127.0.0.1:9092 | advertised.listeners | log.dirs=gregor-data"},
		{name: "Bitnami advertises the host name", env: "ALLOW_PLAINTEXT_LISTENER=yes", keys: "listeners=PLAINTEXT://:9092 | advertised.listeners"},
		{name: "--listen", set: []string{"listeners=PLAINTEXT://:1"}, keys: "advertised.listeners"},
		{name: "derived", env: derived, keys: "listeners=IN://:29092,OUT://:9092"},
		{
			name: "not derived from a malformed item", env: "KAFKA_ADVERTISED_LISTENERS=kafka:9092",
			problems: []string{`error KAFKA_ADVERTISED_LISTENERS: advertised.listeners: "kafka:9092": want NAME://host:port`},
		},
		{name: "derived outside the image", env: derived, outside: true, keys: "listeners=IN://:29092,OUT://127.0.0.1:9092"},
		{
			name: "derived for a voter", env: derived + " | KAFKA_NODE_ID=2 | KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:1,2@b:2,3@c:3",
			keys: "listeners=IN://:29092,OUT://:9092,CONTROLLER://:2 | controller.listener.names=CONTROLLER",
		},
		{
			name: "confluent-local", env: "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:29092,PLAINTEXT_HOST://localhost:19092",
			keys: "listeners=PLAINTEXT://:29092,PLAINTEXT_HOST://:9092 | group.initial.rebalance.delay.ms=0",
		},
		{name: "the only voter's ID", env: "KAFKA_LISTENERS=PLAINTEXT://:1,CONTROLLER://:2 | KAFKA_CONTROLLER_QUORUM_VOTERS=7@a:2", keys: "node.id=7"},
		{
			name: "advertised host name", env: "KAFKA_ADVERTISED_HOST_NAME=kafka | KAFKA_ADVERTISED_PORT=19092",
			keys: "listeners=PLAINTEXT://:9092 | advertised.listeners=PLAINTEXT://kafka:19092",
		},
		{
			name: "initial controllers", env: dynamic + "KAFKA_CFG_NODE_ID=1 | KAFKA_INITIAL_CONTROLLERS=0@a:9093:x,1@[::1]:9093:y",
			keys: "controller.quorum.bootstrap.servers=a:9093,[::1]:9093 | inter.broker.listener.name=INTERNAL",
		},
		{name: "a later controller", env: dynamic + "KAFKA_CFG_NODE_ID=5 | KAFKA_INITIAL_CONTROLLERS=0@b:9093:x", keys: "controller.quorum.bootstrap.servers=a:9093"},
		{
			name: "initial controllers without directory IDs", env: dynamic + "KAFKA_CFG_NODE_ID=0 | KAFKA_INITIAL_CONTROLLERS=0@a:9093",
			problems: []string{`error KAFKA_INITIAL_CONTROLLERS: "0@a:9093": want`},
		},
	})
}

func TestZooKeeper(t *testing.T) {
	const connect, alone = "KAFKA_ZOOKEEPER_CONNECT=zk:2181 | ", "warning KAFKA_ZOOKEEPER_CONNECT: gregor does not use ZooKeeper, so"
	files := map[string]string{imageDataDir + "/meta.properties": "version=0\nbroker.id=1\ncluster.id=old\n"}
	checkScenes(t, []scene{
		{name: "one broker", env: connect + "KAFKA_BROKER_ID=1 | KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1", keys: "node.id=1 | zookeeper.connect", problems: []string{alone}},
		{name: "second broker", env: connect + "KAFKA_BROKER_ID=2", problems: []string{"error KAFKA_ZOOKEEPER_CONNECT, KAFKA_BROKER_ID: "}},
		{
			name: "first of three brokers", env: connect + "KAFKA_BROKER_ID=1 | KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=3",
			problems: []string{"error KAFKA_ZOOKEEPER_CONNECT, KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: ", "warning KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR"},
		},
		{name: "confirmed to be alone", env: connect + "KAFKA_BROKER_ID=2 | KAFKA_PROCESS_ROLES=broker,controller", problems: []string{"warning KAFKA_ZOOKEEPER_CONNECT: no effect"}},
		{
			name: "authorizer", env: connect + "KAFKA_AUTHORIZER_CLASS_NAME=kafka.security.authorizer.AclAuthorizer",
			keys: "authorizer.class.name=" + config.StandardAuthorizer, problems: []string{alone, "warning KAFKA_AUTHORIZER_CLASS_NAME: using"},
		},
		{name: "data", env: connect, files: files, problems: []string{alone, "error KAFKA_LOG_DIRS: /var/lib/kafka/data belongs to a broker in ZooKeeper mode"}},
		{name: "data of a migrated broker", env: "KAFKA_PROCESS_ROLES=broker | KAFKA_NODE_ID=1 | KAFKA_CONTROLLER_QUORUM_VOTERS=9@c:1 | KAFKA_CONTROLLER_LISTENER_NAMES=C", files: files},
	})
}

func formatted(dirs ...string) map[string]string {
	files := map[string]string{}
	for _, dir := range dirs {
		files[dir+"/meta.properties"] = "version=1\nnode.id=1\ncluster.id=old\n"
	}
	return files
}

func TestDataDir(t *testing.T) {
	const own, bitnami, combined = imageDataDir, "/bitnami/kafka/data", "/tmp/kraft-combined-logs"
	const automatic = own + " anonymous"
	var scenes []scene
	for point, dir := range map[string]string{"/bitnami": bitnami, "/bitnami/kafka": bitnami, bitnami: bitnami, combined: combined, "/tmp/kafka-logs": "/tmp/kafka-logs", own: own} {
		mounts := []string{"/ ro", automatic, "/tmp", point}
		scenes = append(scenes,
			scene{name: "new volume at " + point, mounts: mounts, files: map[string]string{point + "/lost+found/x": ""}, keys: "log.dirs=" + dir},
			scene{name: "data at " + point, mounts: mounts, files: formatted(dir), keys: "log.dirs=" + dir})
	}
	checkScenes(t, append(scenes, []scene{
		{name: "no volume", mounts: []string{automatic, "/tmp", "/bitnami/kafka/config"}, keys: "log.dirs=" + own},
		{name: "read-only mount", mounts: []string{automatic, "/bitnami/kafka ro"}, keys: "log.dirs=" + own},
		{name: "data without a mount", files: formatted(combined), keys: "log.dirs=" + combined},
		{name: "Bitnami's volume at the new place", mounts: []string{own}, files: formatted(own + "/data"), keys: "log.dirs=" + own + "/data"},
		{name: "outside the image", outside: true, files: formatted(combined), keys: "log.dirs=gregor-data"},
		{name: "data twice", files: formatted(own, bitnami), problems: []string{"error KAFKA_LOG_DIRS: several directories", "warning KAFKA_LOG_DIRS: " + own + " holds data"}},
		{name: "configured", env: "KAFKA_LOG_DIRS=/data", mounts: []string{automatic, "/data"}, keys: "log.dirs=/data"},
		{name: "configured below the volume", env: "KAFKA_LOG_DIRS=" + own + "/a", mounts: []string{own}},
		{name: "configured beside data", env: "KAFKA_LOG_DIRS=/data", files: formatted(own), problems: []string{"warning KAFKA_LOG_DIRS: " + own + " holds data"}},
		{name: "configured beside a volume", env: "KAFKA_LOG_DIRS=" + combined, mounts: []string{own}, problems: []string{"warning KAFKA_LOG_DIRS: the volume at " + own}},
		{name: "configured on a read-only root", env: "KAFKA_LOG_DIRS=/data", mounts: []string{"/ ro"}, problems: []string{"error KAFKA_LOG_DIRS: the data directory /data is on a read-only"}},
		{name: "log.dir", env: "KAFKA_LOG_DIR=/data", mounts: []string{automatic, "/data"}, keys: "log.dir=/data | log.dirs"},
		{name: "log.dir beside data", env: "KAFKA_LOG_DIR=/var/log/kafka", files: formatted(own), keys: "log.dirs=" + own, problems: []string{"warning KAFKA_LOG_DIR: no effect"}},
	}...))
}

// The image's own volume hides a part of a volume at a parent directory, and is lost with the container.
func TestDataGoesToVolumeAboveTheImages(t *testing.T) {
	const own, parent, beside = imageDataDir, "/var/lib/kafka", "/var/lib/kafka/gregor"
	const automatic = own + " anonymous"
	hiding := []string{parent, automatic}
	checkScenes(t, []scene{
		{name: "first container", mounts: hiding, keys: "log.dirs=" + beside},
		{name: "next container", mounts: hiding, files: formatted(beside), keys: "log.dirs=" + beside},
		{name: "higher volume", mounts: []string{"/var/lib", automatic}, keys: "log.dirs=" + beside},
		{name: "log.dirs names the hidden directory", env: "KAFKA_LOG_DIRS=" + own + "/", mounts: hiding, keys: "log.dirs=" + beside},
		{name: "log.dir names it", env: "KAFKA_LOG_DIR=" + own, mounts: hiding, files: formatted(beside), keys: "log.dirs=" + beside},
		{name: "next engine hides nothing", mounts: []string{parent}, files: formatted(beside), keys: "log.dirs=" + beside},
		{name: "next engine hides nothing, with log.dirs", env: "KAFKA_LOG_DIRS=" + own, mounts: []string{parent}, files: formatted(beside), keys: "log.dirs=" + beside},
		{name: "volume mounted one level down", mounts: []string{own}, files: formatted(own + "/gregor"), keys: "log.dirs=" + own + "/gregor"},
		{name: "nothing hidden", mounts: []string{parent}, keys: "log.dirs=" + own},
		{name: "two volumes", mounts: []string{parent, own}, keys: "log.dirs=" + own},
		{name: "read-only parent", mounts: []string{parent + " ro", automatic}, keys: "log.dirs=" + own},
		{name: "other log.dirs", env: "KAFKA_LOG_DIRS=" + parent + "/a", mounts: hiding, keys: "log.dirs=" + parent + "/a"},
		{name: "data in the image's volume", mounts: hiding, files: formatted(own), keys: "log.dirs=" + own,
			problems: []string{"warning KAFKA_LOG_DIRS: the volume at /var/lib/kafka does not hold the data"}},
	})
}

func TestExplain(t *testing.T) {
	r := scene{env: "KAFKA_LOG_DIRS=/data/a | KAFKA_NODE_ID=2"}.check(t)
	f := func(err error, want string) {
		t.Helper()
		if got := r.Explain(err).Error(); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(&fs.PathError{Op: "mkdir", Path: "/data", Err: fs.ErrPermission}, "KAFKA_LOG_DIRS: mkdir /data: permission denied; the container runs as user")
	f(&fs.PathError{Op: "open", Path: "/database", Err: fs.ErrPermission}, "open /database")
	f(fmt.Errorf("node.id=%d is wrong", 2), "KAFKA_NODE_ID: node.id=2")
}

func TestClusterID(t *testing.T) {
	f := func(s scene, wantID, wantVariable string) {
		t.Helper()
		if r := s.check(t); r.ClusterID != wantID || r.ClusterIDVariable != wantVariable {
			t.Errorf("%s: got %q, required by %q", s.env, r.ClusterID, r.ClusterIDVariable)
		}
	}
	f(scene{}, apacheClusterID, "")
	f(scene{outside: true}, "", "")
	f(scene{env: "KAFKA_CFG_NODE_ID=1"}, "", "")
	f(scene{env: "CLUSTER_ID=a", files: formatted(imageDataDir)}, "a", "CLUSTER_ID")
	f(scene{env: "CLUSTER_ID='a'", problems: []string{"warning CLUSTER_ID: the quotes are part"}}, "'a'", "CLUSTER_ID")
	f(scene{env: "KAFKA_KRAFT_CLUSTER_ID_FILE=/id", files: map[string]string{"/id": "a\n"}}, "a", "KAFKA_KRAFT_CLUSTER_ID_FILE")
	f(scene{env: "CLUSTER_ID=a | KAFKA_KRAFT_CLUSTER_ID=b", problems: []string{"warning KAFKA_KRAFT_CLUSTER_ID, CLUSTER_ID: "}}, "b", "KAFKA_KRAFT_CLUSTER_ID")
	f(scene{env: "KAFKA_KRAFT_CLUSTER_ID=a", files: formatted(imageDataDir), problems: []string{"warning KAFKA_KRAFT_CLUSTER_ID: no effect"}}, "a", "")
}
