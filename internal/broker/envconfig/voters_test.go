package envconfig

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestControllerMustBeAVoter(t *testing.T) {
	f := func(want string, variables ...string) {
		t.Helper()
		r, err := Load(config.Input{FS: vfs.NewMem()}, append(variables, "KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER"), "")
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(r.Report.Err()); !strings.Contains(got, want) {
			t.Errorf("got error %s, want %s", got, want)
		}
	}
	const both, listeners = "KAFKA_PROCESS_ROLES=broker,controller", "KAFKA_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093"
	const voters = "KAFKA_CONTROLLER_QUORUM_VOTERS=1@kafka:9093"
	f("KAFKA_NODE_ID, KAFKA_CONTROLLER_QUORUM_VOTERS: node 2 has the controller role", both, listeners, voters, "KAFKA_NODE_ID=2")
	f("KAFKA_BROKER_ID, KAFKA_CONTROLLER_QUORUM_VOTERS", both, listeners, voters, "KAFKA_BROKER_ID=0")
	f("<nil>", both, listeners, voters, "KAFKA_NODE_ID=1")
	f("<nil>", both, listeners, "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=kafka:9093", "KAFKA_NODE_ID=2")
	f("<nil>", "KAFKA_PROCESS_ROLES=broker", "KAFKA_LISTENERS=PLAINTEXT://:9092", voters, "KAFKA_NODE_ID=2")
}
