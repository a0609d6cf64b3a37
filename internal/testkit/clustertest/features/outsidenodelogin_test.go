package features

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/lifecycle"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// configureLogin makes a node log in to the controller with one password, and accept another.
func (w *world) configureLogin(node int, roles, own, accepted string) {
	settings := strings.Fields(harness.BothRoles + roles + " controller.quorum.voters=1@n1:9093 " +
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,C:SASL_PLAINTEXT " +
		"sasl.enabled.mechanisms=PLAIN sasl.mechanism.controller.protocol=PLAIN")
	w.Configure(append(settings, "listener.name.c.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule "+
		`required username="node" password="`+own+`" user_node="`+accepted+`";`), node)
}

func TestWrongNodePasswordIsNoQuorumProblem(t *testing.T) {
	runWorld(t, "", func(w *world) {
		wantLoginBlamed := func(what, text string) {
			w.Helper()
			if !strings.Contains(text, "cannot log in") || !strings.Contains(text, "password") || strings.Contains(text, lifecycle.QuorumRemedy) {
				w.Errorf("%s: got %q, want it to blame the login and not the quorum", what, text)
			}
		}
		w.configureLogin(1, harness.ControllerOnly, "old", "old")
		w.configureLogin(2, harness.BrokerOnly, "old", "old")
		w.Start(1, 2)

		w.Stop(1)
		w.configureLogin(1, harness.ControllerOnly, "new", "new")
		w.Start(1)
		time.Sleep(30 * time.Second)
		w.awaitProblem(2, problem.NodeLoginFailed, true)
		wantLoginBlamed("the running node", strings.Join(problem.Lines(w.problems(2)), "\n"))

		w.Stop(2)
		failed := make(chan error)
		go func() { failed <- w.TryStart(2) }()
		time.Sleep(20 * time.Second)
		_, health := w.Get(2, "/health")
		wantLoginBlamed("the starting node", health)
		wantLoginBlamed("the startup", fmt.Sprint(<-failed))

		w.configureLogin(2, harness.BrokerOnly, "new", "new")
		w.Start(2)
		w.Want("problems", w.problems(2), "[]")
	})
}
