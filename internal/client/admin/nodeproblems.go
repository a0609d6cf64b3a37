package admin

import (
	"encoding/json"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension"
)

// nodeProblems returns what stopped nodes and dedicated controllers have reported to the active controller.
func (s *clusterState) nodeProblems() (list []Problem) {
	var reported []extension.NodeProblem
	var err error
	s.quorum.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == extension.NodeProblemsTag {
			err = json.Unmarshal(value, &reported)
		}
	})
	if err != nil {
		return []Problem{problemf(StoppedNode, "cannot decode the problems that nodes have reported (%v): check the log of each node", err)}
	}
	for _, p := range reported {
		kind := storageProblemKind(p.Text)
		if strings.HasPrefix(p.Text, extension.StoppedProblem) {
			kind = StoppedNode
		}
		list = append(list, problemf(kind, "node %d at %s: %s", p.Node, p.Address, p.Text))
	}
	return list
}
