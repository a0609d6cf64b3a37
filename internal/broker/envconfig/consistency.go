package envconfig

import (
	"slices"
	"strconv"
	"strings"
)

// checkConsistency reports variables that contradict each other in a way that package config accepts, because a node
// can run alone whatever they say. In a container that is usually a variable that is missing or misspelled.
func (t *translation) checkConsistency() {
	roles := t.settings["process.roles"].Source
	isBrokerOnly := roles != "" && t.hasRole("broker") && !t.hasRole("controller")
	if len(t.controllers()) == 0 {
		if isBrokerOnly {
			t.fail(roles, "a node that is only a broker needs %s or %s; for a single node, use broker,controller", t.variableOf(votersKey), t.variableOf(bootstrapKey))
		}
		for _, key := range replicaKeys() {
			if n, _ := strconv.Atoi(t.value(key)); n > 1 && t.settings[key].Source != "" {
				t.warn(t.sourceOf(key), "%s=%d needs %[2]d brokers, but this node runs alone, because %s is not set", key, n, t.variableOf(votersKey))
			}
		}
	}
	isOwn := func(voter string) bool { return strings.HasPrefix(voter, t.nodeID()+"@") }
	if isBrokerOnly && slices.ContainsFunc(t.list(votersKey), isOwn) {
		t.fail(roles+", "+t.sourceOf(votersKey), "node %s is among the voters, but lacks the controller role; add the role, or give the node another ID", t.nodeID())
	}
	const nameKey = "inter.broker.listener.name"
	name, source := strings.ToUpper(t.value(nameKey)), t.settings[nameKey].Source
	if name != "" && source != "" && !t.onlyController() && !t.hasOthers() && !hasListener(t.endpoints(listenersKey), name) {
		t.warn(source, "%s is not one of the listeners %s; a second broker could not connect to this one", name, strings.Join(t.listenerNames(), ", "))
	}
}

// replicaKeys lists the keys whose value is a number of brokers that must exist.
func replicaKeys() []string {
	return []string{
		"offsets.topic.replication.factor", "default.replication.factor", "transaction.state.log.replication.factor",
		"share.coordinator.state.topic.replication.factor", "min.insync.replicas",
	}
}
