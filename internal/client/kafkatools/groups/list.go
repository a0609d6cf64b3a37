package groups

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// canonical returns the spelling that a name has in a list, or "".
func canonical(list, name string) string {
	for known := range strings.SplitSeq(list, ", ") {
		if strings.EqualFold(known, strings.TrimSpace(name)) {
			return known
		}
	}
	return ""
}

// parseFilter returns the names in the argument of --state or --type. It reports false if a name is unknown.
func parseFilter(list, argument string) ([]string, bool) {
	if argument == "" {
		return nil, true
	}
	names := each(tool.Split(argument, ","), func(name string) string { return canonical(list, name) })
	return names, !slices.Contains(names, "")
}

// listAll returns the groups of every kind in the order of Kafka's tools. Empty filters select all.
func listAll(ctx context.Context, client *tool.Client, inStates, ofTypes []string) ([]kmsg.ListGroupsResponseGroup, error) {
	req := &kmsg.ListGroupsRequest{StatesFilter: inStates, TypesFilter: ofTypes}
	resp, err := request(ctx, client, "findAllBrokers", req, func(r *kmsg.ListGroupsResponse) []int16 { return []int16{r.ErrorCode} })
	if err != nil {
		return nil, &tool.Exception{Class: tool.KafkaException, Message: "Failed to find brokers to send ListGroups", Cause: err}
	}
	if err := tool.ErrorForCode(resp.ErrorCode, nil); err != nil {
		return nil, err
	}
	var groups []kmsg.ListGroupsResponseGroup
	seen := map[string]bool{}
	for _, g := range resp.Groups {
		if !seen[g.Group] {
			groups, seen[g.Group] = append(groups, g), true
		}
	}
	return hashOrder(groups), nil
}

func hashOrder(groups []kmsg.ListGroupsResponseGroup) []kmsg.ListGroupsResponseGroup {
	return tool.HashOrder(groups, func(g kmsg.ListGroupsResponseGroup) int32 { return tool.StringHash(g.Group) })
}

// listing is listAll for the groups of the tool's kind.
func (c *command) listing(ctx context.Context, inStates, ofTypes []string) ([]kmsg.ListGroupsResponseGroup, error) {
	groups, err := listAll(ctx, c.client, inStates, ofTypes)
	return hashOrder(slices.DeleteFunc(groups, func(g kmsg.ListGroupsResponseGroup) bool {
		groupType := canonical(c.kind.types, cmp.Or(g.GroupType, "classic")) // brokers before Kafka 3.8 report and filter no types
		return groupType == "" || ofTypes != nil && !slices.Contains(ofTypes, groupType) || groupType == "Classic" && !isConsumerProtocol(g.ProtocolType)
	})), err
}

func (c *command) groupNames(ctx context.Context) ([]string, error) {
	groups, err := c.listing(ctx, nil, nil)
	return each(groups, func(g kmsg.ListGroupsResponseGroup) string { return g.Group }), c.kind.listFailed(err)
}

func (c *command) listGroups(ctx context.Context) error {
	if !c.state.Has() && !c.groupType.Has() {
		names, err := c.groupNames(ctx)
		if len(names) > 0 {
			c.env.Println(strings.Join(each(names, human.Printable), "\n"))
		}
		return err
	}
	ofTypes, ok := parseFilter(c.kind.types, c.groupType.Value())
	if !ok {
		return tool.IllegalArgument("Invalid types list '%s'. Valid types are: %s", c.groupType.Value(), c.kind.types)
	}
	inStates, ok := parseFilter(c.kind.states, c.state.Value())
	if !ok {
		return tool.IllegalArgument("Invalid state list '%s'. Valid states are: %s", c.state.Value(), c.kind.states)
	}
	groups, err := c.listing(ctx, inStates, ofTypes)
	if err != nil {
		return tool.Execution(err)
	}
	width := 15
	rows := each(groups, func(g kmsg.ListGroupsResponseGroup) []string {
		width = max(width, length(g.Group))
		return []string{g.Group, cmp.Or(canonical(c.kind.types, g.GroupType), "Unknown"), cmp.Or(canonical(c.kind.states, g.GroupState), "Unknown")}
	})
	c.printRows([]column{
		{title: "GROUP", width: width + c.kind.nameMargin}, {title: "TYPE", width: 20, hidden: !c.groupType.Has()},
		{title: "STATE", width: c.kind.stateWidth, hidden: !c.state.Has()},
	}, rows)
	return nil
}
