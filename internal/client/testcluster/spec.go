// Package testcluster turns what a test asks for into the settings of a temporary cluster's nodes. gregor launch runs those
// nodes as processes, and package loopback runs them in the test's process.
package testcluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/launch"
)

const policySuffix = ".policy.class.name"

// A Spec describes a cluster. The zero value is one node with a PLAINTEXT listener on a free port.
type Spec struct {
	Nodes   int   // 0 for as many as NodeIDs or Ports has, or else 1
	NodeIDs []int // by default 1, 2 and so on

	// Ports has the port of each node's only listener, whose protocol follows from TLS and Users.
	Ports []int
	TLS   bool

	// Listeners replaces that listener. Each is NAME or NAME://HOST:PORT,PORT with one port for each node.
	Listeners []string

	Users    map[string]string // passwords for PLAIN and SCRAM, by user name
	ACLs     []string          // such as "alice read,write topic:orders"; nil leaves the authorizer off
	Settings map[string]string // of every node
}

// normalized returns a copy that has Nodes and NodeIDs, and no setting that stands for another field.
func (s Spec) normalized() (Spec, error) {
	s.Settings = maps.Clone(s.Settings)
	maps.DeleteFunc(s.Settings, holdsAnyway)
	if s.Nodes == 0 {
		s.Nodes = max(1, len(s.NodeIDs), len(s.Ports))
	}
	if s.Nodes < 1 || s.Nodes > launch.ClusterMax {
		return s, fmt.Errorf("nodes is %d: want 1 to %d", s.Nodes, launch.ClusterMax)
	}
	if err := s.takeNodeSettings(); err != nil {
		return s, err
	}
	for _, key := range slices.Sorted(maps.Keys(s.Settings)) {
		if err := checkKey(key); err != nil {
			return s, err
		}
	}
	if len(s.NodeIDs) == 0 {
		for id := range s.Nodes {
			s.NodeIDs = append(s.NodeIDs, id+1)
		}
	}
	distinct := slices.Compact(slices.Sorted(slices.Values(s.NodeIDs)))
	if len(s.NodeIDs) != s.Nodes || len(distinct) != s.Nodes || distinct[0] < 0 {
		return s, fmt.Errorf("the node IDs are %v: want %d different ones that are not negative", s.NodeIDs, s.Nodes)
	}
	return s, nil
}

// holdsAnyway reports whether a setting only asks for what a cluster does without it. Such a setting is not an error, although
// other values of its key can be.
func holdsAnyway(key, value string) bool {
	value = strings.TrimSpace(value)
	switch key {
	case "host.name", "advertised.host.name":
		return slices.Contains([]string{"", "localhost", loopback}, value)
	case "port":
		return value == "0" // a free port
	case "ssl.client.auth":
		return value == "none"
	}
	return value == "" && strings.HasSuffix(key, policySuffix)
}

// takeNodeSettings moves Kafka's keys for the ID and the listeners of a single node to the fields for them.
func (s *Spec) takeNodeSettings() error {
	for _, key := range []string{"node.id", "broker.id", "listeners", "port", advertisedKey} {
		value, given := s.Settings[key]
		if !given {
			continue
		}
		if s.Nodes > 1 {
			return fmt.Errorf("%s cannot be set for %d nodes, which each need their own; use the options for ports, listeners and node IDs", key, s.Nodes)
		}
		if key == advertisedKey {
			continue
		}
		delete(s.Settings, key)
		if err := s.take(key, strings.TrimSpace(value)); err != nil {
			return fmt.Errorf("%s=%s: %w", key, value, err)
		}
	}
	return nil
}

func (s *Spec) take(key, value string) error {
	conflict := errors.New("another option or setting has a different value")
	if key == "listeners" {
		if len(s.Listeners) > 0 {
			return conflict
		}
		s.Listeners = strings.Split(strings.ReplaceAll(value, " ", ""), ",")
		return nil
	}
	number, err := strconv.Atoi(value)
	if err != nil {
		return errors.New("want a number")
	}
	field := &s.NodeIDs
	if key == "port" {
		if len(s.Listeners) > 0 && strings.HasSuffix(s.Listeners[0], ":"+value) {
			return nil // Spring's tests often set both
		}
		field = &s.Ports
	}
	if len(*field) > 0 && !slices.Equal(*field, []int{number}) {
		return conflict
	}
	*field = []int{number}
	return nil
}

// checkKey rejects the keys that would not be applied, and probable mistakes. A node only warns of those, in a log that
// nobody reads while the test passes. Keys that change nothing for clients, such as thread counts, are accepted.
func checkKey(key string) error {
	switch key {
	case "process.roles", "log.dirs", "log.dir", "metadata.log.dir", "controller.listener.names", "controller.quorum.voters",
		"controller.quorum.bootstrap.servers", "gregor.http.listener", config.RegistryListenerKey:
		return fmt.Errorf("%s cannot be set, because gregor chooses the roles, directories and internal addresses of the nodes", key)
	case "host.name", "advertised.host.name", "advertised.port":
		return fmt.Errorf("%s would have no effect, as in Kafka since 3.0; set listeners or %s", key, advertisedKey)
	case "quota.consumer.default", "quota.producer.default":
		return fmt.Errorf("%s would have no effect, as in Kafka since 3.0; set a default quota with an admin client", key)
	}
	if key == "" || strings.ContainsAny(key, "=:#!\\ \t\f\r\n") {
		return fmt.Errorf("%q is not a valid key", key)
	}
	if _, known := config.Lookup(config.ScopeBroker, key); known {
		if strings.HasSuffix(key, policySuffix) {
			return fmt.Errorf("%s cannot be set, because gregor cannot load Java classes; use %s*", key, config.PolicyKeyPrefix)
		}
		return nil
	}
	if k, ok := config.Lookup(config.ScopeTopic, key); ok && k.BrokerKey != "" {
		return fmt.Errorf("%s is a topic config; put it in the configs of a topic, or set %s", key, k.BrokerKey)
	}
	if near, ok := config.Nearest(config.ScopeBroker, key); ok {
		return fmt.Errorf("unknown setting %q; did you mean %s?", key, near)
	}
	return nil
}
