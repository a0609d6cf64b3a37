package explain

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/cleaner"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// Text returns the report as text. Ages and deadlines are relative to now.
func (r *Report) Text(now time.Time) string {
	var b strings.Builder
	for i := range r.Partitions {
		r.Partitions[i].text(&b, r.Topic, now)
	}
	for _, problem := range r.TierProblems {
		fmt.Fprintf(&b, "tier     %s\n", human.Printable(problem))
	}
	r.Cleaner.text(&b)
	return b.String()
}

func (p *Partition) text(b *strings.Builder, topicName string, now time.Time) {
	fmt.Fprintf(b, "%s-%d  %s in %d segments, in %s\n", topicName, p.Partition, human.Bytes(p.Bytes), p.Segments, p.Directory)
	line := func(name, format string, args ...any) {
		fmt.Fprintf(b, "  %-10s %s\n", name, fmt.Sprintf(format, args...))
	}
	for _, u := range p.Undecided {
		line("undecided", "the transaction of producer %d at offsets %d to %d lost its marker to corruption; read_committed consumers get CORRUPT_MESSAGE until you run:", u.ProducerID, u.FirstOffset, u.EndOffset)
		line("", "gregor topics decide %s-%d --producer %d --first %d {--commit|--abort}", topicName, p.Partition, u.ProducerID, u.FirstOffset)
	}
	if p.Tier != nil {
		tierText(line, p.Tier, now)
	}
	if !p.Compacted {
		line("policy", "not compacted: cleanup.policy does not include compact")
		return
	}
	if len(p.OutOfSync) > 0 {
		line("tombstones", "retained, along with transaction markers, until replicas %v are in sync or reassigned", p.OutOfSync)
	}
	line("clean", "%s, offsets %d to %d", human.Bytes(p.CleanBytes), p.LogStart, p.FirstDirty)
	line("dirty", "%s eligible for compaction, offsets %d to %d", human.Bytes(p.CleanableBytes), p.FirstDirty, max(p.FirstDirty, p.FirstUncleanable))
	line("held back", "%s from offset %d: %s", human.Bytes(p.HeldBytes), p.FirstUncleanable, p.limitText(now))
	line("ratio", "%s", p.ratioText())
	line("next", "%s", p.nextText(now))
	if p.Deleted {
		line("retention", "cleanup.policy includes delete: retention.ms and retention.bytes also delete whole segments")
	}
	if p.Progress != nil {
		line("running", "%s", p.Progress.Text())
	}
	if p.Last != nil {
		for i, s := range p.Last.lines() {
			line([]string{"last", "", ""}[min(i, 2)], "%s", s)
		}
	}
}

// limitText explains why the end of the log cannot be compacted yet.
func (p *Partition) limitText(now time.Time) string {
	switch {
	case p.Transaction != nil:
		t := p.Transaction
		return fmt.Sprintf("last stable offset %d, blocked by a transaction of producer %d (epoch %d) open since %s (%s)",
			p.LastStable, t.ProducerID, t.ProducerEpoch, t.Since.UTC().Format(time.RFC3339), human.Ago(now.Sub(t.Since)))
	case p.YoungUntil != nil:
		return fmt.Sprintf("%s, expires in %s", p.Limit, human.Duration(p.YoungUntil.Sub(now)))
	case p.Limit == cleaner.LimitTransaction:
		return fmt.Sprintf("last stable offset %d, blocked by a transaction that is not replicated yet", p.LastStable)
	case p.Limit == cleaner.LimitHighWatermark:
		return fmt.Sprintf("high watermark %d, followers are lagging", p.HighWatermark)
	}
	return "the active segment, which is never compacted"
}

func (p *Partition) ratioText() string {
	s := fmt.Sprintf("%.2f dirty, limit %.2f (min.cleanable.dirty.ratio)", p.DirtyRatio, p.MinDirtyRatio)
	switch {
	case p.MissingBytes == 1: // no bytes are clean, or min.cleanable.dirty.ratio is 0
		s += ": reached as soon as one more segment is eligible"
	case p.MissingBytes > 1:
		s += fmt.Sprintf(": %s more needed", human.Bytes(p.MissingBytes))
	}
	return s
}

func (p *Partition) nextText(now time.Time) string {
	switch {
	case p.Uncleanable != "":
		return "uncleanable until a restart or gregor topics clean: " + p.Uncleanable
	case p.State == "paused":
		return "paused: the log is being moved, truncated or deleted"
	case p.State != "idle":
		return p.State
	case p.Due:
		return "due, waiting for a free cleaner thread"
	case p.OverdueAt != nil && p.CleanableBytes > 0:
		return fmt.Sprintf("not due: %s; due at the latest in %s (max.compaction.lag.ms)", p.Skip, human.Duration(p.OverdueAt.Sub(now)))
	}
	return "not due: " + string(p.Skip)
}

func (o *Overview) text(b *strings.Builder) {
	switch {
	case !o.Enabled:
		b.WriteString("cleaner  off (log.cleaner.enable=false): nothing is compacted, and compacted topics have no retention\n")
		return
	case o.Threads == 0:
		b.WriteString("cleaner  off (log.cleaner.threads=0): nothing is compacted, and compacted topics have no retention\n")
		return
	}
	fmt.Fprintf(b, "cleaner  %d threads, %d busy", o.Threads, len(o.Running))
	if o.Next != nil {
		fmt.Fprintf(b, ", next is %s (ratio %.2f)\n", o.Next.Partition, o.Next.DirtyRatio)
	} else {
		fmt.Fprintf(b, ", nothing else is due (next check within %s)\n", human.Duration(time.Duration(o.BackoffMs)*time.Millisecond))
	}
	for _, r := range o.Running {
		fmt.Fprintf(b, "  %s  %s\n", r.Partition, r.Progress.Text())
	}
	for _, skip := range slices.Sorted(maps.Keys(o.Skipped)) {
		fmt.Fprintf(b, "  %d not due: %s\n", o.Skipped[skip], skip)
	}
}

// Text formats the progress as one line.
func (r *Progress) Text() string {
	s := fmt.Sprintf("%s, %.0f%% after %s, %s/s", r.Phase, 100*(*cleaner.ProgressReport)(r).Done(), human.Duration(time.Duration(r.ElapsedMs)*time.Millisecond), human.Bytes(int64(r.BytesPerSecond)))
	if r.RemainingMs >= 0 {
		s += ", " + human.Duration(time.Duration(r.RemainingMs)*time.Millisecond) + " left"
	}
	if r.Forced {
		s += " (forced)"
	}
	return s
}

// Text returns the outcome as text.
func (o *Outcome) Text() string {
	return fmt.Sprintf("%s  %s\n", o.Partition, strings.Join(o.lines(), "\n"+strings.Repeat(" ", len(o.Partition)+2)))
}

func (o *Outcome) lines() []string {
	took := human.Duration(time.Duration(o.TookMs) * time.Millisecond)
	if o.Error != "" {
		return []string{fmt.Sprintf("%s: stopped after %s: %s", o.Started.UTC().Format(time.RFC3339), took, o.Error)}
	}
	lines := []string{
		fmt.Sprintf("%s: offsets %d to %d cleaned in %s, %s to %s, %s/s", o.Started.UTC().Format(time.RFC3339), o.FirstDirty, o.EndOffset,
			took, human.Bytes(o.BytesBefore), human.Bytes(o.BytesAfter), human.Bytes(int64(o.Rate))),
		fmt.Sprintf("%d records kept; removed: %s", o.RecordsKept, o.Removed.text()),
	}
	if o.Damaged > 0 {
		lines = append(lines, fmt.Sprintf("%d segments are corrupt and were skipped", o.Damaged))
	}
	return lines
}

func (r *Removed) text() string {
	var parts []string
	add := func(count int64, reason string) {
		if count > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", count, reason))
		}
	}
	add(r.Superseded, "superseded by newer records")
	add(r.Tombstones, "tombstones older than delete.retention.ms")
	add(r.Aborted, "of aborted transactions")
	add(r.Keyless, "without key")
	add(r.Markers, "transaction markers")
	if len(parts) == 0 {
		return "none"
	}
	return strings.Join(parts, ", ")
}
