package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

const typoListeners = "listeners=INTERNAL://:1,SASL_SSL://:2,CLIENT1://:3,PEERS://:4\n" +
	"listener.security.protocol.map=INTERNAL:SSL,SASL_SSL:SASL_SSL,CLIENT1:SSL,PEERS:SSL,PEER:SSL\ninter.broker.listener.name=INTERNAL\n"

// typoError returns the error of a file that sets one more key than typoListeners.
func typoError(name string) string {
	_, _, err := Parse(strings.NewReader(typoListeners+name+"=required"), "f", nil)
	return fmt.Sprint(err)
}

func TestTyposOfGuardedKeysAreErrors(t *testing.T) {
	f := func(name, hint string) {
		t.Helper()
		if got, want := typoError(name), "f:4: unknown configuration key "+name+" ("+hint+"?)"; !strings.HasPrefix(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	for meant, names := range map[string]string{
		"log.retention.hours":            "log.retension.hours log.retention.hour log.retetnion.hours LOG_RETENTION_HOURS logRetentionHours log-retention-hour retention.hours",
		"log.retention.ms":               "log.retention.mss log..retention.ms log.retention.ms. lоg.retention.ms",
		"log.flush.interval.messages":    "log.flush.messages",
		"min.insync.replicas":            "min.in.sync.replicas min.insync.replica log.min.insync.replicas",
		"unclean.leader.election.enable": "unclean.leader.election.enabled",
		"log.dirs":                       "log.dris logs.dirs",
		"authorizer.class.name":          "authoriser.class.name",
		"listeners":                      "listener",
		"listener.name.internal.ssl.client.auth": "listener.name.internal.ssl.client.aut listener.name.INTERNAL.ssl.client.auth " +
			"listener.name.internl.ssl.client.auth listner.name.internal.ssl.client.auth listener.name.internal.ssl_client_auth",
		"listener.name.sasl_ssl.ssl.client.auth":                "listener.name.sasl.ssl.ssl.client.auth listener.name.sasl-ssl.ssl.client.auth",
		"listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config": "listener.name.sasl_ssl.scram-sha-256.sasl.jass.config listener.name.sasl_ssl.SCRAM-SHA-256.sasl.jaas.config",
		"listener.name.other.ssl.client.auth":                   "listener.name.other.ssl.cleint.auth",
	} {
		for name := range strings.FieldsSeq(names) {
			f(name, "did you mean "+meant)
		}
	}
	f("retention.ms", "a topic key; did you mean log.retention.ms")
	f("cleanup.polcy", "a topic key; did you mean log.cleanup.policy")
	f("flush.messages", "a topic key; did you mean log.flush.interval.messages")
	f("log.retention.days", "did you mean log.retention.hours, with a value in hours")
	f("retention.days", "did you mean log.retention.ms, with a value in ms")
	f("log.retention.gb", "did you mean log.retention.bytes, with a value in bytes")
	f("log.retention.s", "did you mean log.retention.hours, with a value in hours")
	f("offsets.retention.ms", "did you mean offsets.retention.minutes, with a value in minutes")
	f("offsets.retention", "did you mean offsets.retention.minutes, with a value in minutes")
}

func TestEverySingleTypoIsFound(t *testing.T) {
	for _, key := range []string{"log.retention.ms", "log.dirs", "super.users", "offsets.topic.replication.factor"} {
		for i := range len(key) - 1 {
			swapped := key[:i] + key[i+1:i+2] + key[i:i+1] + key[i+2:]
			for _, name := range []string{key[:i] + key[i+1:], key[:i] + "x" + key[i:], key[:i] + "x" + key[i+1:], swapped} {
				_, known := Lookup(ScopeBroker, name)
				if _, found := FindTypo(name, ListenerNames{}); found == known {
					t.Errorf("%s: known is %t, and found is %t", name, known, found)
				}
			}
		}
	}
}

func TestOtherKeysAreNoTypos(t *testing.T) {
	names := strings.Fields(`num.partitons segment.ms my.own.thing dirs 1.listeners log.dir.2
		log.flush.interval log.retention.size log.retention.hours.per.topic log.cleanup.interval.mins log.delete.delay.ms
		security.protocol sasl.mechanism ssl.ca.location ssl.key.location kafka.logs.dir replication.factor
		confluent.license.topic.replication.factor confluent.metrics.reporter.ssl.keystore.location confluent.tier.local.hotset.ms
		cruise.control.metrics.topic.retention.ms cruise.control.metrics.topic.min.insync.replicas strimzi.authorization.client.id
		opa.authorizer.url rsm.config.ssl.keystore.locaton rlmm.config.remote.log.metadata.topic.retention.ms
		listener.name.internal.confluent.ssl.client.auth listener.name.external.ssl.client.auth listener.name.client2.ssl.client.auth
		listener.name.peer.ssl.client.auth listener.name.sasl_ssl.aws_msk_iam.sasl.jaas.config listener.name.gregor_http.ssl.client.auth`)
	for name := range loadTable().byName[ScopeBroker] {
		names = append(names, name, "listener.name.internal."+name)
	}
	for _, name := range names {
		if got := typoError(name); strings.Contains(got, "unknown configuration key") {
			t.Error(got)
		}
	}
}

func TestGuardedKeysExist(t *testing.T) {
	for _, name := range slices.Concat(guardedNames, []string{"log.cleanup.policy", "log.local.retention.ms", "gregor.http.token", "transaction.state.log.min.isr"}) {
		if !IsGuarded(name) {
			t.Errorf("%s is not a key that gregor uses", name)
		}
	}
}
