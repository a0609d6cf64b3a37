package envconfig

import (
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
)

// replaceZooKeeper consumes the variables of ZooKeeper. A single broker runs with its own controller instead. Several
// brokers cannot find each other that way, so a configuration that looks like one of several is rejected.
func (t *translation) replaceZooKeeper() {
	const connectKey = "zookeeper.connect"
	var names []string
	inUse := t.value(connectKey) != ""
	for _, name := range t.names() {
		if key := keyOf(name); strings.HasPrefix(key, "zookeeper.") {
			if strings.TrimSpace(t.variables[name]) != "" {
				names, inUse = append(names, t.nameOf(name)), inUse || key == connectKey
			}
			delete(t.variables, name)
		}
	}
	source := strings.Join(names, ", ")
	if !inUse || t.hasRole("controller") || len(t.controllers()) > 0 {
		if source != "" {
			t.warn(source, "no effect, because gregor does not use ZooKeeper")
		}
		return
	}
	if source == "" {
		source = t.sourceOf(connectKey)
	}
	if key := t.signOfSeveralBrokers(); key != "" {
		t.fail(source+", "+t.sourceOf(key), "gregor does not use ZooKeeper, and %s=%s suggests a cluster of several brokers, which would become separate clusters. "+
			"Give each broker a controller listener and %s (docs/container.md#environment-variables). If this is the only broker, set %s=broker,controller",
			key, t.value(key), t.variableOf(votersKey), t.variableOf("process.roles"))
		return
	}
	t.warn(source, "gregor does not use ZooKeeper, so this broker runs as a single-node cluster with its own controller; several brokers need %s", t.variableOf(votersKey))
	const authorizerKey = "authorizer.class.name"
	if v := t.settings[authorizerKey]; v.Value == "kafka.security.authorizer.AclAuthorizer" || v.Value == "kafka.security.auth.SimpleAclAuthorizer" {
		t.set(authorizerKey, config.StandardAuthorizer, v.Source)
		t.warn(v.Source, "using %s, which keeps the ACLs in the metadata log instead of ZooKeeper", config.StandardAuthorizer)
	}
}

// signOfSeveralBrokers returns a key whose value makes sense only with a second broker, or "".
func (t *translation) signOfSeveralBrokers() string {
	const firstGeneratedID = 1001
	for _, key := range append(replicaKeys(), "broker.id", "node.id") {
		if n, _ := strconv.Atoi(t.value(key)); n > 1 && n != firstGeneratedID {
			return key
		}
	}
	return ""
}
