package envconfig

import (
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/security/sasl/jaas"
	"github.com/gregor-kafka/gregor/internal/security/scram"
)

func TestSecretsDir(t *testing.T) {
	const store = "KAFKA_SSL_KEYSTORE_FILENAME=k.jks | KAFKA_SSL_KEYSTORE_CREDENTIALS=creds | KAFKA_SSL_KEY_CREDENTIALS=creds | "
	const tls = "KAFKA_ADVERTISED_LISTENERS=SSL://h:1 | "
	files := map[string]string{secretsDir + "/k.jks": "", secretsDir + "/creds": "hunter2\n"}
	checkScenes(t, []scene{{
		name: "stores", env: tls + store + "KAFKA_SSL_TRUSTSTORE_FILENAME=k.jks | KAFKA_SSL_TRUSTSTORE_CREDENTIALS=creds", files: files,
		keys: `ssl.keystore.location=/etc/kafka/secrets/k.jks | ssl.keystore.password=hunter2 | ssl.key.password=hunter2
			ssl.truststore.location=/etc/kafka/secrets/k.jks | ssl.truststore.password=hunter2`,
	}, {
		name: "the file takes precedence", env: tls + store + "KAFKA_SSL_KEY_PASSWORD=hunter2b", files: files,
		keys: "ssl.key.password=hunter2", problems: []string{"warning KAFKA_SSL_KEY_CREDENTIALS, KAFKA_SSL_KEY_PASSWORD: these variables"},
	}, {
		name: "missing files", env: tls + "KAFKA_SSL_KEYSTORE_FILENAME=k.jks | KAFKA_SSL_KEY_CREDENTIALS=hunter2 | KAFKA_SSL_TRUSTSTORE_FILENAME=t.jks",
		problems: []string{
			"error KAFKA_SSL_KEYSTORE_FILENAME: cannot find k.jks", "error KAFKA_SSL_KEY_CREDENTIALS: cannot find", "warning KAFKA_SSL_TRUSTSTORE_FILENAME: cannot find",
		},
	}, {
		name: "no TLS listener", env: "KAFKA_SSL_KEYSTORE_FILENAME=k.jks | KAFKA_TLS_TYPE=PEM",
		problems: []string{"warning KAFKA_SSL_KEYSTORE_FILENAME: no effect", "warning KAFKA_TLS_TYPE: no effect"},
	}, {
		name: "missing JAAS file",
		env:  "KAFKA_LISTENERS=SASL_PLAINTEXT://:1 | KAFKA_CLIENT_USERS=a | KAFKA_CLIENT_PASSWORDS=b | KAFKA_OPTS=-Djava.security.auth.login.config=/absent.conf",
		keys: "gregor.sasl.jaas.file", problems: []string{"warning KAFKA_OPTS: cannot find the JAAS file /absent.conf"},
	}, {
		name: "JAAS file", files: map[string]string{"/etc/kafka/jaas.conf": ""}, env: "KAFKA_LISTENERS=SASL_PLAINTEXT://:1 | KAFKA_OPTS=-Xmx1G -Djava.security.auth.login.config=/etc/kafka/jaas.conf",
		keys: "gregor.sasl.jaas.file=/etc/kafka/jaas.conf",
	}})
}

func TestSchemaRegistry(t *testing.T) {
	const listener, tls = "KAFKA_GREGOR_REGISTRY_LISTENER=:8081 | ", "KAFKA_GREGOR_REGISTRY_TLS=true | "
	checkScenes(t, []scene{{
		name: "off by default", keys: "gregor.registry.listener",
	}, {
		name: "an empty variable", env: "KAFKA_GREGOR_REGISTRY_LISTENER=", keys: "gregor.registry.listener",
	}, {
		name: "on", env: listener, keys: "gregor.registry.listener=:8081 | gregor.registry.tls",
	}, {
		name: "Bitnami's prefix", env: "KAFKA_CFG_GREGOR_REGISTRY_LISTENER=:8081", keys: "gregor.registry.listener=:8081",
	}, {
		name: "Confluent's variable for the level", env: "SCHEMA_REGISTRY_SCHEMA_COMPATIBILITY_LEVEL=full", keys: "gregor.registry.compatibility.level=full",
	}, {
		name: "an unknown level", env: "KAFKA_GREGOR_REGISTRY_COMPATIBILITY_LEVEL=most", problems: []string{"error KAFKA_GREGOR_REGISTRY_COMPATIBILITY_LEVEL: "},
	}, {
		name: "a port alone", env: "KAFKA_GREGOR_REGISTRY_LISTENER=8081", problems: []string{"error KAFKA_GREGOR_REGISTRY_LISTENER: "},
	}, {
		name: "the only listener with TLS", env: listener + tls + "KAFKA_SSL_KEYSTORE_FILENAME=k.jks", files: map[string]string{secretsDir + "/k.jks": ""},
		keys: "ssl.keystore.location=/etc/kafka/secrets/k.jks",
	}, {
		name: "keys of the HTTP listeners",
		env: listener + tls + `KAFKA_LISTENER_NAME_GREGOR__REGISTRY_SSL_CLIENT_AUTH=required | KAFKA_LISTENER_NAME_GREGOR_REGISTRY_SSL_KEYSTORE_LOCATION=/a
			KAFKA_GREGOR_HTTP_LISTENER=:9404 | KAFKA_GREGOR_HTTP_TLS=true | KAFKA_LISTENER_NAME_GREGOR_HTTP_SSL_KEYSTORE_LOCATION=/b`,
		keys: `listener.name.gregor_registry.ssl.client.auth=required | listener.name.gregor_registry.ssl.keystore.location=/a
			listener.name.gregor_http.ssl.keystore.location=/b`,
	}, {
		name: "its keys without TLS", env: listener + "KAFKA_LISTENER_NAME_GREGOR_REGISTRY_SSL_CLIENT_AUTH=required",
		problems: []string{"warning KAFKA_LISTENER_NAME_GREGOR_REGISTRY_SSL_CLIENT_AUTH: no effect"},
	}})
}

func TestBitnamiTLS(t *testing.T) {
	const tls, certs, mounted = "KAFKA_CFG_LISTENERS=SSL://:1 | ", bitnamiConfigDir + "/certs/", bitnamiMountedDir + "/certs/"
	checkScenes(t, []scene{{
		name: "JKS", env: tls + "KAFKA_CERTIFICATE_PASSWORD=hunter2 | KAFKA_TLS_SSL_CLIENT_AUTH=none",
		files: map[string]string{certs + "kafka.keystore.jks": "", mounted + "kafka.truststore.jks": ""},
		keys: "ssl.keystore.location=" + certs + "kafka.keystore.jks | ssl.truststore.location=" + mounted + `kafka.truststore.jks
			ssl.keystore.password=hunter2 | ssl.truststore.password=hunter2 | ssl.client.auth=required | listener.name.ssl.ssl.client.auth=none`,
	}, {
		name: "PEM", env: tls + "KAFKA_TLS_TYPE=PEM | KAFKA_TLS_CLIENT_AUTH=none | KAFKA_TLS_TRUSTSTORE_FILE=/ca.pem",
		files: map[string]string{mounted + "kafka.keystore.key": "hunter2\n", mounted + "kafka.keystore.pem": "a\nb\n", "/ca.pem": "c"},
		keys: `ssl.keystore.type=PEM | ssl.keystore.key=hunter2 | ssl.keystore.certificate.chain=a⏎b | ssl.truststore.certificates=c
			ssl.client.auth=none | ssl.keystore.location`,
	}, {
		name: "a location that the image would have filled", env: tls + "KAFKA_CFG_SSL_KEYSTORE_LOCATION=" + certs + "k | KAFKA_CFG_SSL_TRUSTSTORE_LOCATION=/t",
		files: map[string]string{mounted + "k": ""}, keys: "ssl.keystore.location=" + mounted + "k | ssl.truststore.location=/t",
	}, {
		name: "missing", env: tls, files: map[string]string{certs + "kafka.keystore.jks": ""},
		problems: []string{"error KAFKA_TLS_TYPE: a listener uses TLS with JKS files, but kafka.truststore.jks is neither"},
	}, {
		name: "type", env: tls + "KAFKA_TLS_TYPE=DER", problems: []string{`error KAFKA_TLS_TYPE: "DER"`},
	}})
}

func TestBitnamiUsers(t *testing.T) {
	const cluster = `KAFKA_CFG_NODE_ID=0 | KAFKA_CFG_PROCESS_ROLES=broker,controller | KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@a:3,1@b:3
		KAFKA_CFG_LISTENERS=CLIENT://:1,INTERNAL://:2,CONTROLLER://:3 | KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN
		KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CLIENT:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
		KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-512 | `
	r := scene{
		env:   cluster + `KAFKA_CLIENT_USERS=ann@x,bob | KAFKA_CLIENT_PASSWORDS=hunter2"\;hunter2b | KAFKA_INTER_BROKER_PASSWORD=hunter2,c | KAFKA_CONTROLLER_PASSWORD_FILE=/p`,
		files: map[string]string{"/p": "hunter2d\n"},
		keys:  "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512 | listener.name.controller.sasl.enabled.mechanisms=PLAIN",
	}.check(t)
	f := func(prefix, option, want string) {
		t.Helper()
		text, _ := r.Broker.Get(listenerPrefix + prefix + ".sasl.jaas.config")
		if entry, err := jaas.Parse(text); err != nil || entry.Option(option) != want {
			t.Errorf("%s: %s is %q, want %q (%v)", prefix, option, entry.Option(option), want, err)
		}
	}
	f("client.plain", "user_ann@x", `hunter2"\`)
	f("client.plain", "user_user", "")
	f("internal.plain", "user_user", "hunter2,c")
	f("internal.scram-sha-512", "password", "hunter2,c")
	f("controller.plain", "user_controller_user", "hunter2d")
	f("controller.plain", "user_bob", "")
	var users []string
	for _, text := range r.AddSCRAM {
		u, err := scram.ParseUser(text)
		if err != nil {
			t.Fatal(err)
		}
		users = append(users, u.Mechanism.String()+" "+u.Name)
	}
	if want := []string{"SCRAM-SHA-256 ann@x", "SCRAM-SHA-256 bob", "SCRAM-SHA-512 ann@x", "SCRAM-SHA-512 bob", "SCRAM-SHA-512 user"}; !slices.Equal(users, want) {
		t.Errorf("got %q, want %q", users, want)
	}

	const single = "KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:1 | "
	checkScenes(t, []scene{{
		name: "no default passwords", env: cluster,
		problems: []string{"error KAFKA_CLIENT_PASSWORDS: listener CLIENT", "error KAFKA_INTER_BROKER_PASSWORD: listener INTERNAL", "error KAFKA_CONTROLLER_PASSWORD: listener CONTROLLER"},
	}, {
		name: "lists of different lengths", env: single + "KAFKA_CLIENT_USERS=a,b | KAFKA_CLIENT_PASSWORDS=hunter2",
		problems: []string{"error KAFKA_CLIENT_USERS, KAFKA_CLIENT_PASSWORDS: 2 users and 1 password", "error KAFKA_CLIENT_PASSWORDS: listener"},
	}, {
		name: "mounted JAAS file", env: single, files: map[string]string{bitnamiConfigDir + "/kafka_jaas.conf": ""},
		keys: "gregor.sasl.jaas.file=" + bitnamiConfigDir + "/kafka_jaas.conf | listener.name.sasl_plaintext.plain.sasl.jaas.config",
	}, {
		name: "no SASL listener", env: "KAFKA_CLIENT_USERS=a | KAFKA_CLIENT_PASSWORDS=hunter2", problems: []string{"warning KAFKA_CLIENT_PASSWORDS: clients need no password"},
	}})
}
