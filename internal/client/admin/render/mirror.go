package render

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const unknownFigure = "unknown"

// known formats a figure that is nil if it is unknown.
func known[T any](v *T, format func(T) string) string {
	if v == nil {
		return unknownFigure
	}
	return format(*v)
}

func integer(n int64) string { return fmt.Sprint(n) }

func seconds(s float64) string {
	return human.Duration(time.Duration(min(s, math.MaxInt32) * float64(time.Second)))
}

func knownOffset(offset int64) string {
	if offset < 0 {
		return unknownFigure
	}
	return integer(offset)
}

// timestamp formats Unix milliseconds, of which 0 means unknown.
func timestamp(ms int64) string {
	if ms == 0 {
		return unknownFigure
	}
	return time.UnixMilli(ms).UTC().Format(time.RFC3339)
}

// timeSince is like timestamp, but returns the time that has passed.
func timeSince(ms int64) string {
	if ms == 0 {
		return unknownFigure
	}
	return human.Ago(max(time.Since(time.UnixMilli(ms)), 0))
}

// labelled returns one line for each text, which may come from the source of a mirror.
func labelled(label string, list []string) string {
	return lines(list, func(text string) string { return label + ": " + human.Printable(text) })
}

// withoutMirrorName removes the prefix that the messages of a mirror have for the health check.
func withoutMirrorName(name string, messages []string) (list []string) {
	for _, text := range messages {
		list = append(list, strings.TrimPrefix(text, "mirror "+name+": "))
	}
	return list
}

func commaList(list []string) string { return human.Printable(strings.Join(list, ", ")) }

// A mirroredPartition is a partition together with its name.
type mirroredPartition struct {
	name topic.Partition
	mirroring.Partition
}

func mirroredPartitions(topics []mirroring.Topic) (list []mirroredPartition) {
	for _, t := range topics {
		for _, p := range t.Partitions {
			list = append(list, mirroredPartition{topic.Partition{Topic: t.Name, Partition: p.Partition}, p})
		}
	}
	return list
}

// MirrorFigures is the progress of a mirror, a topic or a partition as text. A figure that does not apply is empty.
type MirrorFigures struct {
	Lag, LagTime, Copied, Remaining string

	Percent int // the number in Copied, or -1
}

// MirrorFiguresOf formats a progress. No figure applies after a promotion, or to a topic that the source lacks.
func MirrorFiguresOf(state mirroring.State, p mirroring.Progress) MirrorFigures {
	if state == mirroring.Promoted || state == mirroring.Deleted && p.Lag.Records != nil {
		return MirrorFigures{Percent: -1}
	}
	f := MirrorFigures{known(p.Lag.Records, integer), known(p.Lag.Seconds, seconds), unknownFigure, known(p.RemainingSeconds, seconds), -1}
	switch lag := p.Lag.Records; {
	case lag == nil:
		return f
	case *lag <= 0:
		f.Percent, f.Remaining = 100, ""
	default: // 100% must mean that nothing is missing
		f.Percent = min(int(100*float64(p.Records)/(float64(p.Records)+float64(*lag))), 99)
	}
	f.Copied = fmt.Sprint(f.Percent, "%")
	return f
}

// progressCells returns the columns LAG, LAG-TIME, COPIED and REMAINING.
func progressCells(state mirroring.State, p mirroring.Progress) []any {
	f := MirrorFiguresOf(state, p)
	return []any{f.Lag, f.LagTime, f.Copied, f.Remaining}
}

// Mirrors returns a table of mirrors, followed by their problems.
func Mirrors(list []mirroring.Mirror) string {
	var text strings.Builder
	text.WriteString(table("MIRROR,STATE,SOURCE,TOPICS,PARTITIONS,LAG,LAG-TIME,COPIED,REMAINING,LAST-CONTACT", list, func(m mirroring.Mirror) []any {
		return slices.Concat([]any{m.Name, string(m.State), m.Definition.Origin(), m.NumTopics, m.NumPartitions},
			progressCells(m.State, m.Progress), []any{timeSince(m.LastContact)})
	}))
	for _, m := range list {
		text.WriteString(labelled("problem: "+m.Name, withoutMirrorName(m.Name, m.Problems)))
	}
	return text.String()
}

// Mirror returns a summary, a table of topics and what needs attention.
func Mirror(m *mirroring.Mirror) string {
	text := mirrorSummary(m)
	if len(m.Topics) > 0 {
		text += "\n" + table("TOPIC,STATE,PARTITIONS,LAG,LAG-TIME,COPIED,REMAINING", m.Topics, func(t mirroring.Topic) []any {
			return append([]any{t.Name, string(t.State), len(t.Partitions)}, progressCells(t.State, t.Progress)...)
		})
	}
	return text + mirrorRemarks(m)
}

// MirrorPartitions is like Mirror, with a table of partitions.
func MirrorPartitions(m *mirroring.Mirror) string {
	const header = "PARTITION,LEADER,STATE,START,END,SOURCE-END,LAG,LAG-TIME,COPIED,REMAINING,LAST-CONTACT"
	return mirrorSummary(m) + "\n" + table(header, mirroredPartitions(m.Topics), func(p mirroredPartition) []any {
		var leader any = p.Leader
		if p.Leader < 0 {
			leader = "none"
		}
		return slices.Concat([]any{p.name, leader, string(p.State), knownOffset(p.LogStart), knownOffset(p.LogEnd), knownOffset(p.SourceEnd)},
			progressCells(p.State, p.Progress), []any{timeSince(p.LastContact)})
	}) + mirrorRemarks(m)
}

func mirrorSummary(m *mirroring.Mirror) string {
	rows := [][]string{{"source:", human.Printable(fmt.Sprintf("%s (cluster %s)", m.Definition.Origin(), m.SourceClusterID))}}
	rows = append(rows, definitionRows(m.Definition)...)
	rows = append(rows, []string{"last contact:", timeSince(m.LastContact)})
	if m.Definition.Backup != "" {
		rows = [][]string{{"restores backup:", human.Printable(m.Definition.Backup)}}
	} else if m.State != mirroring.Promoted {
		lag := known(m.Lag.Records, func(n int64) string { return human.Count(n, "record") })
		if m.Lag.Seconds != nil {
			lag += ", " + seconds(*m.Lag.Seconds)
		}
		rows = append(rows, []string{"lag:", lag})
		if m.Lag.Records != nil && *m.Lag.Records > 0 {
			rows = append(rows, []string{"progress:", fmt.Sprintf("%s of %s copied, remaining time %s", MirrorFiguresOf(m.State, m.Progress).Copied,
				human.Count(m.Records+*m.Lag.Records, "record"), known(m.RemainingSeconds, seconds))})
		}
		rows = append(rows, []string{"group offsets:", groupSync(m.Groups)})
		if readiness := MirrorReadiness(m); readiness != "" {
			rows = append(rows, []string{"failover:", readiness})
		}
	}
	return fmt.Sprintf("mirror %s: %s, %s, %s\n", m.Name, m.State, human.Count(m.NumTopics, "topic"), human.Count(m.NumPartitions, "partition")) + indent(Align(rows))
}

// MirrorReadiness says whether a failover would work. It is empty if that does not apply, or if the brokers do not tell.
func MirrorReadiness(m *mirroring.Mirror) string {
	switch {
	case m.State == mirroring.Promoted || m.Definition.Backup != "":
	case m.Ready && m.Lag.Records != nil && *m.Lag.Records > 0:
		return "ready; it would lose " + human.Count(*m.Lag.Records, "record")
	case m.Ready:
		return "ready"
	case len(m.Risks) > 0:
		return "not ready"
	}
	return ""
}

// MirrorRetention says what deletes the records of a copy.
func MirrorRetention(d mirroring.Definition) string {
	follows := "follows the source after " + human.Duration(d.Delay())
	switch {
	case d.LocalRetention && d.DelayMs == nil:
		return "local"
	case d.LocalRetention:
		return "local, and " + follows
	case d.DelayMs == nil:
		return "follows the source"
	}
	return follows
}

func definitionRows(d mirroring.Definition) [][]string {
	copies := "topics " + d.Topics
	if d.Exclude != "" {
		copies += " except " + d.Exclude
	}
	if d.Groups == "" {
		copies += ", all groups"
	} else {
		copies += ", groups " + d.Groups
	}
	if d.ACLs {
		copies += ", ACLs"
	}
	if d.Quotas {
		copies += ", quotas"
	}
	rows := [][]string{{"copies:", human.Printable(copies)}, {"retention:", MirrorRetention(d)}}
	if d.AllowWiderAccess {
		rows = append(rows, []string{"readers:", "may be more than at the source"})
	}
	if len(d.Without) > 0 {
		rows = append(rows, []string{"ready without:", commaList(d.Without)})
	}
	if d.BytesPerSecond > 0 {
		rows = append(rows, []string{"throttle:", human.Bytes(d.BytesPerSecond) + "/s for each broker"})
	}
	if d.MemoryBytes > 0 {
		rows = append(rows, []string{"memory:", human.Bytes(d.MemoryBytes) + " for each broker"})
	}
	if d.ReplicationFactor > 0 {
		rows = append(rows, []string{"replicas:", fmt.Sprint(d.ReplicationFactor)})
	}
	return rows
}

func groupSync(g mirroring.Groups) string {
	if g.Synced == 0 {
		return "time of the last complete copy unknown"
	}
	return human.Count(g.Copied, "group") + ", copied " + timeSince(g.Synced)
}

func groupRemarks(g mirroring.Groups) (text string) {
	if g.Error != "" {
		text = "group offsets are not being copied: " + human.Printable(g.Error) + "\n"
	}
	if len(g.TakenOver) > 0 {
		text += "groups taken over by clients of this cluster, until their offsets change at the source: " + commaList(g.TakenOver) + "\n"
	}
	for _, p := range g.Problems {
		text += human.Printable(p.String()) + "\n"
	}
	return text
}

func mirrorRemarks(m *mirroring.Mirror) string {
	var text strings.Builder
	text.WriteString(partitionRemarks(m.Topics))
	for _, t := range m.Topics {
		if len(t.OverriddenConfigs) > 0 {
			fmt.Fprintf(&text, "%s: local configs that do not follow the source: %s\n", t.Name, commaList(t.OverriddenConfigs))
		}
	}
	if m.State != mirroring.Promoted {
		text.WriteString(groupRemarks(m.Groups))
	}
	text.WriteString(labelled("notice", withoutMirrorName(m.Name, m.Notices)) + labelled("problem", withoutMirrorName(m.Name, m.Problems)))
	if text.String() == "" {
		return ""
	}
	return "\n" + text.String()
}

// partitionRemarks returns the reasons and the missed ranges of partitions. Partitions with the same reason share a line, because
// an unreachable source gives all of them the same one.
func partitionRemarks(topics []mirroring.Topic) (text string) {
	const namesMax = 3
	var reasons, missed []string
	names := map[string][]string{}
	for _, p := range mirroredPartitions(topics) {
		if reason := p.Reason; reason != "" {
			if p.State == mirroring.Failed {
				reason = "failed: " + reason
			}
			if names[reason] == nil {
				reasons = append(reasons, reason)
			}
			names[reason] = append(names[reason], p.name.String())
		}
		if m := p.Missed; m != nil {
			missed = append(missed, fmt.Sprintf("%v: the source deleted %s before they were copied, most recently offsets %d to %d at %s",
				p.name, human.Count(m.Records, "record"), m.First, m.End-1, timestamp(m.Time)))
		}
	}
	return lines(reasons, func(reason string) string {
		list := names[reason]
		subject := commaList(list[:min(len(list), namesMax)])
		if len(list) > namesMax {
			subject += fmt.Sprintf(" and %d more", len(list)-namesMax)
		}
		return subject + ": " + human.Printable(reason)
	}) + lines(missed, human.Printable)
}
