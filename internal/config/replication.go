package config

import "maps"

// DefaultReplicas is the replication factor of a topic in a large cluster, unless a file or a request sets one.
const DefaultReplicas = 3

// DefaultFactor returns the default replication factor in a cluster with that many brokers.
func DefaultFactor(brokers int) int { return min(max(brokers, 1), DefaultReplicas) }

// DefaultMinISR returns the default min.insync.replicas of a topic with that many replicas. With two replicas it is 1,
// because the restart of either would otherwise stop the writes.
func DefaultMinISR(replicas int) int {
	if replicas < DefaultReplicas {
		return 1
	}
	return 2
}

// InFile returns the number that server.properties or --set gives a key, or 0 if they do not set it.
func (b *Broker) InFile(name string) int {
	n, _ := parseInteger(b.static[name], 32) // the values are canonical
	return int(n)
}

// WithDefaults returns t with other defaults for keys that it does not override. The controller stores such defaults on
// a topic, but no request has set them, so tools that compare or copy a topic's own configs must not see them.
func (t Topic) WithDefaults(defaults map[string]string) Topic {
	if len(defaults) > 0 {
		all := maps.Clone(defaults)
		maps.Copy(all, t.enforced)
		t.enforced = all
	}
	return t
}
