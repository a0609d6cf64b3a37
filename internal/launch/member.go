package launch

import (
	"fmt"
	"strings"
)

// ClusterMax limits the number of nodes of a test cluster.
const ClusterMax = 9

// MemberSettings returns the settings of a node of a test cluster, whose nodes are all brokers and controllers. controllers
// has their controller addresses, beginning with node 1. Topics get one replica per node, up to three. The replication
// factors of the internal topics stay unset, so that they grow when more brokers join.
func MemberSettings(id int, address string, controllers []string) []string {
	var voters []string
	for i, controller := range controllers {
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, controller))
	}
	return []string{
		"process.roles=broker,controller", "controller.listener.names=CONTROLLER", fmt.Sprintf("default.replication.factor=%d", min(len(controllers), 3)),
		fmt.Sprintf("node.id=%d", id), "controller.quorum.voters=" + strings.Join(voters, ","),
		fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://%s", address, controllers[id-1]),
	}
}
