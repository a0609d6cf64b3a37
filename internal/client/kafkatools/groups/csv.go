package groups

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// formatPlans returns the lines [group,]topic,partition,offset.
func formatPlans(names []string, plans map[string]plan, withGroup bool) string {
	var b strings.Builder
	for _, name := range names {
		for _, p := range plans[name].partitions() {
			if withGroup {
				b.WriteString(quote(name) + ",")
			}
			fmt.Fprintf(&b, "%s,%d,%d\n", quote(p.Topic), p.Number, plans[name][p])
		}
	}
	return b.String()
}

// quote quotes the fields that Jackson's CSV writer quotes: long ones, and those with a character up to the comma.
func quote(field string) string {
	if length(field) > 24 || strings.ContainsFunc(field, func(r rune) bool { return r <= ',' }) {
		return `"` + strings.ReplaceAll(field, `"`, `""`) + `"`
	}
	return field
}

// readPlan reads the offsets of one group from the output of formatPlans, also if a spreadsheet has saved it. Lines without
// a group need a command line with only one group. The plan is nil if the file has no line for the group.
func readPlan(path, group string, onlyGroup bool) (plan, error) {
	text, err := textfile.ReadFile(path)
	if errors.As(err, new(*fs.PathError)) {
		return nil, tool.Wrap(tool.RuntimeException, &tool.Exception{Class: "java.io.IOException", Message: "Unable to read file " + path, Cause: err})
	} else if err != nil {
		return nil, tool.IllegalArgument("%v", err)
	}
	file, err := admin.ReadGroupOffsets(bytes.NewReader(text), group)
	switch {
	case errors.Is(err, admin.ErrNoOffsets):
		return nil, nil
	case err != nil:
		return nil, tool.IllegalArgument("%s: %v", path, err)
	case !file.HasGroups && !onlyGroup:
		return nil, tool.IllegalArgument("%s: the lines name no group; want group,topic,partition,offset, or exactly one --group", path)
	case file.For(group) == nil:
		return nil, nil
	}
	offsets := plan{}
	for _, o := range file.For(group).Sorted() {
		offsets[tool.Partition{Topic: o.Topic, Number: o.Partition}] = o.At
	}
	return offsets, nil
}
