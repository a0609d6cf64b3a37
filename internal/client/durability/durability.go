// Package durability finds the settings with which a single failure loses acknowledged records. `topics create`,
// `config check` and `cluster health` share it.
package durability

// NodesMin is the size from which a cluster can avoid every Risk and still take writes while one node is down.
const NodesMin = 3

// Settings are the effective settings of a topic. A zero value means that the setting is unknown, which yields no Risk.
type Settings struct {
	Replicas int
	MinISR   int  // min.insync.replicas
	Unclean  bool // unclean.leader.election.enable
}

// A Risk is an unsafe setting, with its remedies.
type Risk struct {
	Setting    string
	Effect     string
	AlterFlags string // the flags of `gregor topics alter` that remove it from a topic
	Defaults   string // the broker configs that remove it from new topics
}

// Risks returns the risks of a topic in a cluster of the given size.
func Risks(nodes int, s Settings) (list []Risk) {
	const replicated = "--replicas 3 --config min.insync.replicas=2"
	switch {
	case nodes < NodesMin:
		return nil
	case s.Replicas == 1: // the other settings have no effect
		return []Risk{{"a replication factor of 1", "the loss of one disk loses records", replicated, "default.replication.factor=3"}}
	case s.MinISR == 1:
		r := Risk{
			"min.insync.replicas=1", "a leader can acknowledge records alone, and the loss of its disk loses them",
			"--config min.insync.replicas=2", "min.insync.replicas=2",
		}
		if s.Replicas == 2 { // without a third replica, every restart would stop the writes
			r.AlterFlags, r.Defaults = replicated, "default.replication.factor=3 and min.insync.replicas=2"
		}
		list = append(list, r)
	}
	if s.Unclean {
		list = append(list, Risk{
			"unclean.leader.election.enable=true", "the failure of the last in-sync replica loses the records that the others lack",
			"--config unclean.leader.election.enable=false", "unclean.leader.election.enable=false",
		})
	}
	return list
}
