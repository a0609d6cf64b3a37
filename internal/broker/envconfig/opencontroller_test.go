package envconfig

import (
	"strings"
	"testing"
)

func TestOpenControllerOfSingleContainer(t *testing.T) {
	const (
		listeners = "CLIENT://:9092,CONTROLLER://0.0.0.0:9093"
		base      = "KAFKA_NODE_ID=1 | KAFKA_PROCESS_ROLES=broker,controller | KAFKA_LISTENERS=" + listeners +
			" | KAFKA_INTER_BROKER_LISTENER_NAME=CLIENT | KAFKA_SASL_ENABLED_MECHANISMS=SCRAM-SHA-512" +
			" | KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-512 | KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,CLIENT:"
		alone = " | KAFKA_CONTROLLER_QUORUM_VOTERS=1@kafka:9093"
	)
	f := func(s scene, want string) {
		t.Helper()
		if got := strings.Join(s.load(t).Broker.List("listeners"), ","); got != want {
			t.Errorf("%s: got %s, want %s", s.env, got, want)
		}
	}
	f(scene{env: base + "SASL_PLAINTEXT" + alone}, "CLIENT://:9092,CONTROLLER://127.0.0.1:9093")
	f(scene{env: base + "SSL" + alone + " | KAFKA_SSL_CLIENT_AUTH=required"}, "CLIENT://:9092,CONTROLLER://127.0.0.1:9093")
	f(scene{env: base + "SSL" + alone}, listeners)
	f(scene{env: base + "PLAINTEXT" + alone}, listeners)
	f(scene{env: base + "SASL_PLAINTEXT" + alone + ",2@other:9093"}, listeners)
	f(scene{env: base + "SASL_PLAINTEXT" + alone + " | KAFKA_GREGOR_ACCEPT_OPEN_CONTROLLER=true"}, listeners)
	f(scene{env: base + "SASL_PLAINTEXT" + alone, outside: true}, listeners)
}
