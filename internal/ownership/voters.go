package ownership

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
)

// voterErrors reports files and settings that contradict this node's role in the quorum.
// A node that takes over is checked like a standalone node, so that the result shows whether a takeover is needed.
func voterErrors(e *Inputs, takeOver bool) []error {
	switch {
	case e.Mode == mode.Observer:
		return lostVote(e)
	case e.Mode.Controller() && !takeOver:
		return differentVoters(e)
	}
	errs := configErrors(e)
	for _, c := range e.Metadata.States {
		if why := onlyVoterConflict(c, e.Logs.NodeID); why != "" {
			errs = append(errs, fmt.Errorf("%w: %s: %s: %s", ErrRejected, c.Path, c.Detail, why))
		}
	}
	if len(errs) > 0 {
		errs[0] = fmt.Errorf("%w. Starting as a single node would split the cluster. Start this node with its cluster configuration (server.properties). "+
			"If the other voters are permanently lost, make this node the only voter with %s",
			errs[0], takeOverFlag)
	}
	return errs
}

// differentVoters reports files that name other voters than controller.quorum.voters. That could split the cluster: the
// old voters could form a quorum without the new ones, and the new ones a quorum without the log.
func differentVoters(e *Inputs) (errs []error) {
	if e.Metadata.Dynamic {
		return nil
	}
	var configured []int32
	if len(e.QuorumVoters) == 0 {
		if e.Mode != mode.OnlyVoter {
			return lostVote(e)
		}
		configured = []int32{e.Logs.NodeID}
	}
	for _, voter := range e.QuorumVoters {
		configured = append(configured, voterID(voter))
	}
	slices.Sort(configured)
	for _, c := range e.Metadata.States {
		if c.Voters != nil && !slices.Equal(slices.Sorted(slices.Values(c.Voters)), configured) {
			errs = append(errs, fmt.Errorf("%w: %s: %s: the voters are %s, but controller.quorum.voters=%s. Set controller.quorum.voters to the voters that hold the metadata log. "+
				"If the other voters are permanently lost, make this node the only voter with %s",
				ErrRejected, c.Path, c.Detail, ids(c.Voters), strings.Join(e.QuorumVoters, ","), takeOverFlag))
		}
	}
	return errs
}

// lostVote reports files that name this node as a voter although it is configured without a vote. The other voters rely
// on the entries that it has stored, and an observer may truncate them.
func lostVote(e *Inputs) (errs []error) {
	if awaitsRemoval(e) && (!e.CaughtUp || !e.Votes) {
		return nil
	}
	remedy := "or start it with empty log directories"
	if e.Metadata.Dynamic {
		remedy = "or first remove its vote with gregor cluster remove-voter"
	}
	for _, c := range currentStates(e) {
		if slices.Contains(c.Voters, e.Logs.NodeID) {
			errs = append(errs, fmt.Errorf("%w: %s: %s: this node (node.id=%d) is a voter, but it is configured without a vote. "+
				"Configure it as a voter again (process.roles, controller.quorum.voters), %s", ErrRejected, c.Path, c.Detail, e.Logs.NodeID, remedy))
		}
	}
	return errs
}

// currentStates returns the recorded states that name the current voters. Dynamic voters can change within an epoch, so
// only their newest record counts, which is the first state.
func currentStates(e *Inputs) []metalog.RecordedState {
	if e.Metadata.Dynamic && len(e.Metadata.States) > 0 {
		return e.Metadata.States[:1]
	}
	return e.Metadata.States
}

// awaitsRemoval reports whether this node is a broker whose vote the other voters may have removed while it was down. It
// must catch up with them to know. That is harmless if its log is complete, because it then truncates only what a voter
// would.
func awaitsRemoval(e *Inputs) bool {
	return e.Mode == mode.Observer && e.Metadata.Dynamic && len(e.Metadata.EndOffsets) == 0 &&
		slices.ContainsFunc(currentStates(e), func(c metalog.RecordedState) bool {
			return len(c.Voters) > 1 && slices.Contains(c.Voters, e.Logs.NodeID)
		})
}

// onlyVoterConflict returns why a recorded state rules out this node as the only voter, or "".
func onlyVoterConflict(c metalog.RecordedState, node int32) string {
	switch {
	case c.Voters != nil && !slices.Contains(c.Voters, node):
		return fmt.Sprintf("the voters are %s, and this node (node.id=%d) is not among them", ids(c.Voters), node)
	case len(c.Voters) > 1:
		return fmt.Sprintf("the voters are %s, and this node (node.id=%d) is only one of them", ids(c.Voters), node)
	case c.Leader >= 0 && c.Leader != node:
		return fmt.Sprintf("the leader is node %d, not this node (node.id=%d)", c.Leader, node)
	}
	return ""
}

func ids(list []int32) string {
	var text []string
	for _, id := range list {
		text = append(text, strconv.Itoa(int(id)))
	}
	return strings.Join(text, ", ")
}

// configErrors reports a configuration that was written for a node of a larger cluster.
func configErrors(e *Inputs) []error {
	isVoter := slices.ContainsFunc(e.QuorumVoters, func(voter string) bool { return voterID(voter) == e.Logs.NodeID })
	reject := func(key string, list []string, why string) []error {
		return []error{fmt.Errorf("%w: %s=%s: %s", ErrRejected, key, strings.Join(list, ","), why)}
	}
	switch {
	case len(e.QuorumVoters) > 1:
		return reject("controller.quorum.voters", e.QuorumVoters, "the quorum has several voters")
	case len(e.QuorumVoters) == 1 && !isVoter:
		return reject("controller.quorum.voters", e.QuorumVoters, fmt.Sprintf("this node (node.id=%d) is not a voter", e.Logs.NodeID))
	case len(e.BootstrapServers) > 1:
		return reject("controller.quorum.bootstrap.servers", e.BootstrapServers, "the quorum has several controllers")
	case len(e.BootstrapServers) == 1 && len(e.Roles) > 0 && !slices.Contains(e.Roles, "controller"):
		return reject("process.roles", e.Roles, "this node is not a controller, and its controller is controller.quorum.bootstrap.servers="+e.BootstrapServers[0])
	}
	return nil
}

// voterID returns the id in id@host:port, or -1 if there is none.
func voterID(voter string) int32 {
	text, _, _ := strings.Cut(voter, "@")
	id, err := strconv.ParseInt(strings.TrimSpace(text), 10, 32)
	if err != nil {
		return -1
	}
	return int32(id)
}
