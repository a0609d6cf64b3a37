package launch

import (
	"fmt"
	"strings"
)

// ClusterMax limits the number of nodes of a test cluster.
const ClusterMax = 9

// MemberSettings returns the settings of a node of a test cluster. controllers has the controller addresses of all nodes,
// beginning with node 1.
func MemberSettings(id int, address string, controllers []string) []string {
	var voters []string
	for i, controller := range controllers {
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, controller))
	}
	return append(QuorumSettings(voters),
		fmt.Sprintf("node.id=%d", id),
		fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://%s", address, controllers[id-1]))
}

// QuorumSettings returns the settings that the nodes of a test cluster share. They are all brokers and controllers.
func QuorumSettings(voters []string) []string {
	return []string{
		"process.roles=broker,controller",
		"controller.listener.names=CONTROLLER",
		"controller.quorum.voters=" + strings.Join(voters, ","),
	}
}
