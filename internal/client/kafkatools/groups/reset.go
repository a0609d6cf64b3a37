package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// A plan has the new offsets of one group.
type plan map[tool.Partition]int64

// partitions returns the partitions in the order of Kafka's tool.
func (p plan) partitions() []tool.Partition { return partitionsIn(p) }

// partitionsIn returns the keys of a map in the order of Java's HashMap.
func partitionsIn[V any](m map[tool.Partition]V) []tool.Partition {
	return tool.HashOrder(slices.SortedFunc(maps.Keys(m), tool.Partition.Compare), tool.Partition.Hash)
}

func (c *command) resetOffsets(ctx context.Context, names []string) error {
	groups, err := c.describeAll(ctx, names)
	if err != nil {
		return callFailed(err)
	}
	return c.resetInactive(names, groups, c.printPlans, func(g *group) (plan, error) {
		offsets, err := c.newPlan(ctx, g.name)
		if err == nil && c.execute.Has() {
			err = c.commit(ctx, g.name, offsets)
		}
		return offsets, err
	})
}

// resetInactive calls reset for each described group that has no members or does not exist, and prints the plans.
func (c *command) resetInactive(names []string, groups map[string]*group, printPlans func([]string, map[string]plan),
	reset func(*group) (plan, error),
) (err error) {
	plans := map[string]plan{}
	for _, name := range resultOrder(names) {
		switch g := groups[name]; {
		case g.err != nil && !errors.Is(g.err, kerr.GroupIDNotFound):
			return callFailed(g.err)
		case g.active():
			c.printError(fmt.Sprintf("Assignments can only be reset if the group '%s' is inactive, but the current state is %s.", human.Printable(name), g.state))
		default:
			if plans[name], err = reset(g); err != nil {
				return err
			}
		}
	}
	names = tool.HashOrder(resultOrder(names), tool.StringHash)
	if c.export.Has() {
		c.env.Println(formatPlans(names, plans, c.group.Count() != 1))
	} else {
		printPlans(names, plans)
	}
	return nil
}

func (g *group) active() bool { return g.err == nil && g.state != "Empty" && g.state != "Dead" }

func (c *command) printPlans(names []string, plans map[string]plan) {
	width := 15
	for _, name := range names {
		width = max(width, length(name))
	}
	c.printPlanTable([]column{{title: "GROUP", width: width}, {title: "TOPIC", width: 15, grows: true}, {title: "PARTITION", width: 10}, {title: "NEW-OFFSET"}}, names, plans)
}

func (c *command) printPlanTable(columns []column, names []string, plans map[string]plan) {
	if len(names) == 0 {
		c.env.Println("")
		return
	}
	var rows [][]string
	for _, name := range names {
		for _, p := range plans[name].partitions() {
			rows = append(rows, []string{name, p.Topic, fmt.Sprint(p.Number), fmt.Sprint(plans[name][p])})
		}
	}
	c.printTable(columns, rows)
}

// scope returns the partitions that --all-topics or --topic selects. It fails unless all of them are online.
func (c *command) scope(ctx context.Context, commits map[tool.Partition]commit) ([]tool.Partition, error) {
	switch {
	case c.allTopics.Has():
		partitions := partitionsIn(commits)
		return partitions, c.checkOnline(ctx, partitions)
	case !c.topic.Has() && !c.fromFile.Has():
		return nil, jopt.UsageError("One of the reset scopes should be defined: --" + optionName(c.allTopics) + ", --" + optionName(c.topic) + ".")
	}
	partitions, topics, err := parseTopics(c.topic.Values())
	if err != nil {
		return nil, err
	}
	leaders, err := c.leaders(ctx, topics)
	if err != nil {
		return nil, err
	}
	partitions = distinct(append(partitions, slices.SortedFunc(maps.Keys(leaders), tool.Partition.Compare)...))
	return partitions, c.checkOnline(ctx, partitions)
}

// checkOnline fails unless every partition exists and has a leader.
func (c *command) checkOnline(ctx context.Context, partitions []tool.Partition) error {
	leaders, err := c.leaders(ctx, topicsOf(partitions))
	if err != nil {
		return callFailed(err)
	}
	var unknown, offline []tool.Partition
	for _, p := range partitions {
		if leader, ok := leaders[p]; !ok {
			unknown = append(unknown, p)
		} else if leader < 0 {
			offline = append(offline, p)
		}
	}
	switch {
	case len(unknown) > 0:
		return tool.ErrorForCode(kerr.UnknownTopicOrPartition.Code, new(`The partitions "`+tool.Join(unknown, ",")+`" do not exist`))
	case len(offline) > 0:
		return tool.ErrorForCode(kerr.LeaderNotAvailable.Code, new(`The partitions "`+tool.Join(offline, ",")+`" have no leader`))
	}
	return nil
}

func (c *command) newPlan(ctx context.Context, name string) (plan, error) {
	var commits map[tool.Partition]commit
	if jopt.Present(c.allTopics, c.shiftBy, c.toCurrent) > 0 {
		all, err := c.committed(ctx, name)
		if err != nil {
			return nil, err
		}
		commits = all[name]
	}
	partitions, err := c.scope(ctx, commits)
	if err != nil {
		return nil, err
	}
	return c.planScenario(ctx, name, partitions, commits)
}

// planScenario returns the offsets that the command line selects. commits has the current offsets of the group.
func (c *command) planScenario(ctx context.Context, name string, partitions []tool.Partition, commits map[tool.Partition]commit) (plan, error) {
	switch {
	case c.toEarliest.Has():
		return c.offsetsAt(ctx, partitions, tool.EarliestTimestamp)
	case c.toLatest.Has():
		return c.offsetsAt(ctx, partitions, tool.LatestTimestamp)
	case c.toDatetime.Has() || c.byDuration.Has():
		return c.planByTime(ctx, partitions)
	case c.toCurrent.Has():
		offsets, err := c.offsetsAt(ctx, partitions, tool.LatestTimestamp)
		for p := range offsets {
			if at, ok := commits[p]; ok && at.offset >= 0 {
				offsets[p] = at.offset
			}
		}
		return offsets, err
	case c.fromFile.Has():
		return c.planFromFile(ctx, name)
	case c.toOffset.Has() || c.shiftBy.Has():
		return c.planByNumber(ctx, partitions, commits)
	}
	return nil, jopt.UsageError(fmt.Sprintf("Option '%s' requires one of the following scenarios: %s", c.reset, tool.List(c.scenarios())))
}

func (c *command) offsetsAt(ctx context.Context, partitions []tool.Partition, timestamp int64) (plan, error) {
	offsets, err := c.client.OffsetsAt(ctx, partitions, timestamp, false)
	return offsets, callFailed(err)
}

func (c *command) planByNumber(ctx context.Context, partitions []tool.Partition, commits map[tool.Partition]commit) (plan, error) {
	offsets := plan{}
	for _, p := range partitions {
		switch at, ok := commits[p]; {
		case c.toOffset.Has():
			offsets[p] = c.toOffset.Long()
		case ok:
			offsets[p] = at.offset + min(c.shiftBy.Long(), math.MaxInt64-at.offset)
		default:
			return nil, tool.IllegalArgument("Cannot shift offset for partition %s since there is no current committed offset", p)
		}
	}
	return c.limit(ctx, offsets)
}

func (c *command) planFromFile(ctx context.Context, name string) (plan, error) {
	offsets, err := readPlan(c.fromFile.Value(), name, c.group.Count() == 1)
	if err != nil {
		return nil, err
	}
	if offsets == nil {
		c.printError("No reset plan for group " + human.Printable(name) + " found.")
	}
	if err := c.checkOnline(ctx, offsets.partitions()); err != nil {
		return nil, err
	}
	return c.limit(ctx, offsets)
}

// limit moves offsets that are outside their logs to the nearest end.
func (c *command) limit(ctx context.Context, offsets plan) (plan, error) {
	partitions := offsets.partitions()
	starts, err := c.offsetsAt(ctx, partitions, tool.EarliestTimestamp)
	if err != nil {
		return nil, err
	}
	ends, err := c.offsetsAt(ctx, partitions, tool.LatestTimestamp)
	if err != nil {
		return nil, err
	}
	for _, p := range partitions {
		if limited := min(max(offsets[p], starts[p]), ends[p]); limited != offsets[p] {
			comparison := map[bool]string{true: "higher than latest", false: "lower than earliest"}[offsets[p] > limited]
			c.env.Log("WARN", "New offset (%d) is %s offset for topic partition %s. Value will be set to %d.", offsets[p], comparison, p, limited)
			offsets[p] = limited
		}
	}
	return offsets, nil
}

func (c *command) planByTime(ctx context.Context, partitions []tool.Partition) (plan, error) {
	timestamp, err := c.resetTime()
	if err != nil {
		return nil, err
	}
	offsets, err := c.offsetsAt(ctx, partitions, max(timestamp, 0)) // negative timestamps have other meanings
	if err != nil {
		return nil, err
	}
	ended := slices.DeleteFunc(offsets.partitions(), func(p tool.Partition) bool { return offsets[p] >= 0 })
	for _, p := range tool.HashOrder(ended, tool.Partition.Hash) {
		c.env.Printf("\nWarn: Partition %d from topic %s is empty. Falling back to latest known offset.\n", p.Number, p.Topic)
	}
	ends, err := c.offsetsAt(ctx, ended, tool.LatestTimestamp)
	maps.Copy(offsets, ends)
	return offsets, err
}

func (c *command) resetTime() (int64, error) {
	if c.toDatetime.Has() {
		millis, err := parseDatetime(c.toDatetime.Value())
		return millis, tool.Wrap(tool.RuntimeException, err)
	}
	millis, err := tool.DurationMillis(c.byDuration.Value())
	return time.Now().UnixMilli() - millis, err
}

// parseDatetime reads Java's yyyy-MM-dd'T'HH:mm:ss.SSS with an optional zone. As in Java, the digits after the point
// are a number of milliseconds.
func parseDatetime(text string) (int64, error) {
	const class = "java.text.ParseException"
	parts := tool.Split(text, "T")
	if len(parts) < 2 {
		return 0, tool.Throw(class, "Error parsing timestamp. It does not contain a 'T' according to ISO8601 format")
	}
	if !strings.ContainsAny(parts[1], "+-Z") {
		text += "Z"
	}
	if m := regexp.MustCompile(`^(.*)\.(\d{1,3})(Z|[-+]\d\d)(?::?(\d\d))?$`).FindStringSubmatch(text); m != nil {
		zone := m[3]
		if zone != "Z" || m[4] != "" {
			zone += cmp.Or(m[4], "00")
		}
		if t, err := time.Parse("2006-1-2T15:4:5Z0700", m[1]+zone); err == nil {
			millis, _ := strconv.ParseInt(m[2], 10, 64)
			return t.UnixMilli() + millis, nil
		}
	}
	return 0, tool.Throw(class, `Unparseable date: "%s"`, text)
}

func (c *command) commit(ctx context.Context, name string, offsets plan) error {
	var list kadm.Offsets
	for p, offset := range offsets {
		list.Add(kadm.Offset{Topic: p.Topic, Partition: p.Number, At: offset, LeaderEpoch: -1})
	}
	if len(offsets) == 0 {
		return nil
	}
	results, err := tool.Do(ctx, c.client.Call("offsetCommit"), func(ctx context.Context) (kadm.OffsetResponses, error) {
		results, err := kadm.NewClient(c.client.Kafka).CommitOffsets(ctx, name, list)
		if first := cmp.Or(err, results.Error()); kerr.IsRetriable(first) && first != kerr.UnknownTopicOrPartition {
			return nil, tool.Retry(first)
		}
		return results, err
	})
	if err != nil {
		return err
	}
	var first error
	failed := slices.DeleteFunc(offsets.partitions(), func(p tool.Partition) bool {
		r, _ := results.Lookup(p.Topic, p.Number)
		first = cmp.Or(first, r.Err)
		return r.Err == nil
	})
	if first == nil {
		return nil
	}
	return tool.Throw(tool.AsException(first).Class, "Failed altering group offsets for the following partitions: %s", tool.List(failed))
}
