package groups

import (
	"cmp"
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

const allTypes = "Classic, Consumer, Share, Streams"

// List runs kafka-groups.
func List(ctx context.Context, env *tool.Env, args []string) int {
	p := jopt.New("Lists groups of all types.")
	servers := p.String("bootstrap-server", "host:port", "REQUIRED: The brokers to connect to.").Required()
	config := p.String("command-config", "file", "A file with client properties.")
	list := p.Flag("list", "Print the name, type and protocol of each group.")
	groupType := p.String("group-type", "type", "Select the groups of one type: classic, consumer, share or streams.")
	protocol := p.String("protocol", "protocol", "Select the groups of one protocol type, such as consumer or connect.")
	consumer := p.Flag("consumer", "Select consumer groups of both protocols, and groups that only store offsets.")
	share := p.Flag("share", "Select share groups.")
	streams := p.Flag("streams", "Select streams groups.")
	if err := p.Parse(args); jopt.IsValueError(err) {
		return env.Failed(err)
	} else if err != nil {
		return p.Usage(env, tool.Message(err))
	}
	if code, done := p.HelpOrVersion(env); done {
		return code
	}
	wanted := canonical(allTypes, groupType.Value())
	switch {
	case !list.Has():
		return p.Usage(env, "Command must include exactly one action: --list.")
	case groupType.Has() && wanted == "":
		return env.Failed(tool.IllegalArgument("--group-type must be a valid group type."))
	}
	if err := cmp.Or(jopt.Exclude(consumer, groupType, protocol, share, streams), jopt.Exclude(share, groupType, protocol, streams),
		jopt.Exclude(streams, groupType, protocol)); err != nil {
		return p.Usage(env, err.Error())
	}
	if share.Has() {
		wanted = "Share"
	} else if streams.Has() {
		wanted = "Streams"
	}
	p.WarnUnused(env)
	target := tool.Target{Servers: servers.Value(), ConfigFile: config.Value()}
	if _, err := target.Config(); err != nil {
		return env.Failed(err)
	}
	err := printAll(ctx, env, target, func(groupType, protocolType string) bool {
		return (wanted == "" || groupType == wanted) && (!protocol.Has() || protocolType == protocol.Value()) &&
			(!consumer.Has() || isConsumerProtocol(protocolType) || groupType == "Consumer")
	})
	if err != nil {
		env.Println("Error while executing groups command : " + tool.Message(err))
		env.Log("ERROR", "%s", tool.Trace(err))
		return 1
	}
	return 0
}

// printAll prints the selected groups. All columns have the width of the widest cell.
func printAll(ctx context.Context, env *tool.Env, target tool.Target, selected func(groupType, protocolType string) bool) error {
	client, err := tool.Connect(ctx, env, target)
	if err != nil {
		return err
	}
	defer client.Close()
	groups, err := listAll(ctx, client, nil, nil)
	if err != nil {
		return err
	}
	width := 20
	var rows [][]string
	for _, g := range groups {
		if groupType := typeOf(g); selected(groupType, g.ProtocolType) {
			rows = append(rows, []string{g.Group, groupType, g.ProtocolType})
			width = max(width, length(human.Printable(g.Group)), length(human.Printable(g.ProtocolType)))
		}
	}
	lines := table([]column{{title: "GROUP", width: width}, {title: "TYPE", width: width}, {title: "PROTOCOL", width: width}}, rows)
	for i := range lines[1:] {
		lines[i+1] += " "
	}
	env.Println(strings.Join(lines, "\n"))
	return nil
}

// typeOf returns the type of a group, or "" if the broker is too old to report it.
func typeOf(g kmsg.ListGroupsResponseGroup) string {
	if g.GroupType == "" {
		return ""
	}
	return cmp.Or(canonical(allTypes, g.GroupType), "Unknown")
}
