package storage

import (
	"cmp"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
)

// voters returns the initial voters of a dynamic quorum, sorted by ID, or nil if the options name none.
func (o *formatOptions) voters(n *node, dynamic bool) ([]metalog.VoterInfo, error) {
	switch {
	case !dynamic && (o.standalone.Given() || o.controllers.Given()):
		return nil, tool.Terse("You cannot specify controller.quorum.voters and format the node with --initial-controllers or --standalone. " +
			"If you want to use dynamic quorum, please remove controller.quorum.voters and specify controller.quorum.bootstrap.servers instead.")
	case o.standalone.Given():
		return n.onlyVoter()
	case o.controllers.Given():
		return parseVoters(o.controllers.Value(), n.controllerListener())
	case dynamic && n.isController() && !o.noControllers.Given():
		return nil, tool.Terse("Because controller.quorum.voters is not set on this controller, you must specify one of the following: " +
			"--standalone, --initial-controllers, or --no-initial-controllers.")
	}
	return nil, nil
}

// controllerListener returns the name of the listener through which nodes connect to controllers.
func (n *node) controllerListener() string {
	if names := n.ControllerListeners(); len(names) > 0 {
		return strings.ToUpper(names[0])
	}
	return ""
}

// onlyVoter describes this node as a voter.
func (n *node) onlyVoter() ([]metalog.VoterInfo, error) {
	if !n.isController() {
		return nil, tool.Terse("You can only use --standalone on a controller.")
	}
	listeners, err := n.Listeners()
	if err != nil {
		return nil, tool.Throw(tool.ConfigException, "%v", err)
	}
	for _, l := range listeners {
		if l.Name == n.controllerListener() {
			endpoint := metadata.Endpoint{Name: l.Name, Host: cmp.Or(l.AdvertisedHost, "localhost"), Port: uint16(l.AdvertisedPort)}
			return []metalog.VoterInfo{{NodeID: n.id, DirectoryID: newID(), Endpoints: []metadata.Endpoint{endpoint}}}, nil
		}
	}
	return nil, tool.Throw(tool.RuntimeException, "No controller listeners found.")
}

// parseVoters parses the argument of --initial-controllers.
func parseVoters(arg, listener string) (voters []metalog.VoterInfo, _ error) {
	for text := range strings.SplitSeq(strings.TrimSpace(arg), ",") {
		if text == "" {
			continue
		}
		v, err := parseVoter(strings.TrimSpace(text), listener)
		if err != nil {
			return nil, err
		}
		i, found := slices.BinarySearchFunc(voters, v.NodeID, func(v metalog.VoterInfo, id int32) int { return cmp.Compare(v.NodeID, id) })
		if found {
			return nil, tool.IllegalArgument("Node id %d was specified more than once.", v.NodeID)
		}
		voters = slices.Insert(voters, i, v)
	}
	if voters == nil {
		return nil, tool.IllegalArgument("No voters given.")
	}
	return voters, nil
}

// parseVoter parses id@host:port:directoryId. An IPv6 address is in brackets.
func parseVoter(text, listener string) (v metalog.VoterInfo, err error) {
	unparsable := func(part string, cause error) error {
		return &tool.Exception{Class: tool.IllegalArgumentException, Message: "Failed to parse " + part + " in dynamic voter string.", Cause: cause}
	}
	id, address, ok := strings.Cut(text, "@")
	v.NodeID, err = tool.ParseInt(id)
	switch {
	case !ok:
		return v, tool.IllegalArgument("No @ found in dynamic voter string.")
	case id == "":
		return v, tool.IllegalArgument("Invalid @ at beginning of dynamic voter string.")
	case err != nil:
		return v, unparsable("node id", err)
	case v.NodeID < 0:
		return v, tool.IllegalArgument("Invalid negative node id %d in dynamic voter string.", v.NodeID)
	}
	host, rest, err := cutHost(address)
	if err != nil {
		return v, err
	}
	portText, directory, ok := strings.Cut(rest, ":")
	port, err := tool.ParseInt(portText)
	switch {
	case !ok:
		return v, tool.IllegalArgument("No colon following port could be found.")
	case err != nil:
		return v, unparsable("port", err)
	case port < 0 || port > 65535:
		return v, tool.IllegalArgument("Invalid port %d in dynamic voter string.", port)
	}
	if v.DirectoryID, err = tool.ParseUUID(directory); err != nil {
		return v, unparsable("directory ID", err)
	}
	v.Endpoints = []metadata.Endpoint{{Name: listener, Host: host, Port: uint16(port)}}
	return v, nil
}

// cutHost returns the host, and the text after the colon that follows it.
func cutHost(address string) (host, rest string, _ error) {
	if address == "" {
		return "", "", tool.IllegalArgument("No hostname found after node id.")
	}
	if address[0] != '[' {
		host, rest, ok := strings.Cut(address, ":")
		if !ok {
			return "", "", tool.IllegalArgument("No colon following hostname could be found.")
		}
		return host, rest, nil
	}
	host, rest, ok := strings.Cut(address[1:], "]")
	if !ok {
		return "", "", tool.IllegalArgument("Hostname began with left bracket, but no right bracket was found.")
	}
	if rest, ok = strings.CutPrefix(rest, ":"); !ok {
		return "", "", tool.IllegalArgument("Port section must start with a colon.")
	}
	return host, rest, nil
}
