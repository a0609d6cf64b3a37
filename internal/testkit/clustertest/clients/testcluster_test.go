package clients

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/testcluster"
)

func TestLayoutHasChosenAddressesAndIDs(t *testing.T) {
	f := func(spec testcluster.Spec, wantIDAndListeners string) {
		t.Helper()
		l, err := testcluster.NewLayout(spec, t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		defer l.Release()
		last := l.Settings(len(l.IDs) - 1)
		if got := last["node.id"] + " " + last["listeners"] + ","; !strings.HasPrefix(got, wantIDAndListeners+",") {
			t.Errorf("%+v: got %s, want %s", spec, got, wantIDAndListeners)
		}
	}
	f(testcluster.Spec{Ports: []int{9092}}, "1 PLAINTEXT://127.0.0.1:9092")
	f(testcluster.Spec{Ports: []int{9011, 9012}, NodeIDs: []int{0, 7}, TLS: true}, "7 SSL://127.0.0.1:9012")
	f(testcluster.Spec{Nodes: 2, Listeners: []string{"PLAINTEXT://localhost:1,2", "ssl://[::1]:3,4"}}, "2 PLAINTEXT://localhost:2,SSL://[::1]:4")
	f(testcluster.Spec{Settings: map[string]string{"port": "9092", "broker.id": "0"}}, "0 PLAINTEXT://127.0.0.1:9092")
	f(testcluster.Spec{Settings: map[string]string{"listeners": "PLAINTEXT://localhost:9092", "port": "9092"}}, "1 PLAINTEXT://localhost:9092")
	f(testcluster.Spec{Settings: map[string]string{"listeners": "A://:1, B://:2", "listener.security.protocol.map": "A:PLAINTEXT,B:SSL"}}, "1 A://:1,B://:2")
}

func TestLayoutAcceptsSettingsThatHoldAnyway(t *testing.T) {
	settings := map[string]string{
		"port": "0", "host.name": "localhost", "advertised.host.name": "127.0.0.1", "ssl.client.auth": "none", "create.topic.policy.class.name": "",
	}
	for _, nodes := range []int{1, 3} {
		if _, err := testcluster.NewLayout(testcluster.Spec{Nodes: nodes, Settings: settings}, t.TempDir()); err != nil {
			t.Errorf("%d nodes: %v", nodes, err)
		}
	}
}

func TestLayoutRejectsWhatWouldNotApply(t *testing.T) {
	f := func(spec testcluster.Spec, want string) {
		t.Helper()
		if _, err := testcluster.NewLayout(spec, t.TempDir()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", spec, err, want)
		}
	}
	f(testcluster.Spec{Nodes: 3, Ports: []int{9092}}, "want 3, one for each node")
	f(testcluster.Spec{Ports: []int{9092, 9092}}, "port 9092 is given twice")
	f(testcluster.Spec{Ports: []int{70000}}, "from 1 to 65535")
	f(testcluster.Spec{NodeIDs: []int{1, 1}}, "want 2 different ones")
	f(testcluster.Spec{Ports: []int{1}, Listeners: []string{"SSL"}}, "cannot be combined")
	f(testcluster.Spec{Listeners: []string{"HTTP"}}, "want PLAINTEXT, SSL")
	f(testcluster.Spec{Listeners: []string{"CONTROLLER://:9093"}}, "leave it out")
	f(testcluster.Spec{Listeners: []string{"PLAINTEXT"}, TLS: true}, "TLS would have no effect")
	f(testcluster.Spec{Listeners: []string{"SSL"}, Users: map[string]string{"a": "b"}}, "the users would have no effect")
	f(testcluster.Spec{Listeners: []string{"SASL_SSL"}}, "needs users")
	f(testcluster.Spec{Settings: map[string]string{"ssl.client.auth": "required"}}, "no listener uses TLS")
	f(testcluster.Spec{Settings: map[string]string{"allow.everyone.if.no.acl.found": "false"}}, "no authorizer")
	f(testcluster.Spec{Settings: map[string]string{"advertised.listeners": "PLAINTEXT://localhost:9092"}}, "choose its port too")
	f(testcluster.Spec{TLS: true, Settings: map[string]string{"listener.name.sll.ssl.client.auth": "required"}}, "no listener SLL")
	f(testcluster.Spec{TLS: true, Settings: map[string]string{"sasl.mechanism.inter.broker.protocol": "PLAIN"}}, "a listener of their own")
	f(testcluster.Spec{Users: map[string]string{"alice": "a"}, ACLs: []string{"alcie read topic:t"}}, "no such user")
	f(testcluster.Spec{Settings: map[string]string{"create.topic.policy.class.name": "P"}}, "cannot load Java classes")
	f(testcluster.Spec{Users: map[string]string{"a": ""}}, "has no password")
	f(testcluster.Spec{ACLs: []string{"alice read"}}, "USER OPERATIONS RESOURCE")
	f(testcluster.Spec{ACLs: []string{"alice fly topic:t"}}, "fly")
	f(testcluster.Spec{Nodes: 3, Settings: map[string]string{"port": "9092"}}, "port cannot be set for 3 nodes")
	f(testcluster.Spec{Ports: []int{1}, Settings: map[string]string{"port": "2"}}, "a different value")
	f(testcluster.Spec{Settings: map[string]string{"advertised.host.name": "h"}}, "would have no effect")
	f(testcluster.Spec{Settings: map[string]string{"advertised.listeners": "SSL://h:1"}}, "not one of the listeners")
	f(testcluster.Spec{ACLs: []string{}, Settings: map[string]string{"authorizer.class.name": ""}}, "the ACLs would have no effect")
}
