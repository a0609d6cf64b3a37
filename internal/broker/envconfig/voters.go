package envconfig

import (
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/config"
)

// requireVote rejects a controller that the variable with the voters does not list, as Kafka does. In a compose file that
// is a copying mistake, and the node would wait for the listed voters, even if their address is its own.
func (t *translation) requireVote() {
	id, err := strconv.Atoi(t.nodeID())
	source := t.settings[votersKey].Source
	if err != nil || source == "" || !t.hasRole("controller") || t.Report.Err() != nil {
		return
	}
	voters, _ := t.Broker.QuorumVoters() // the report has no error
	if len(voters) == 0 || slices.ContainsFunc(voters, func(v config.Voter) bool { return int(v.ID) == id }) {
		return
	}
	idKey := "node.id"
	if t.value(idKey) == "" {
		idKey = "broker.id"
	}
	t.fail(t.sourceOf(idKey)+", "+source, "node %d has the controller role, but is not among the voters %s; correct one of them, or use %s for a controller that joins later",
		id, t.value(votersKey), t.variableOf(bootstrapKey))
}
