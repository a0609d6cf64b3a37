package web

import (
	"fmt"
	"path/filepath"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/tier/reader"
)

// corruptionRowsMax limits how many corrupt ranges or partitions get their own series in each family. The totals
// include all of them.
const corruptionRowsMax = 1000

var (
	quarantinedRanges = gauge("gregor_log_quarantined_stretches",
		"Corrupt ranges in log segments, including the corrupt and missing objects that reads from tiered storage have found. A fetch of their offsets returns CORRUPT_MESSAGE.")
	quarantinedBytes = gauge("gregor_log_quarantined_bytes",
		"Size of each corrupt range, by file and start position. The series without labels is the total.",
		"topic", "partition", "file", "position")
	undecidedTxns = gauge("gregor_log_undecided_transactions",
		"Undecided transactions found since startup: their marker was lost to corruption, and they need gregor topics decide. The series without labels is the total.",
		"topic", "partition")
	truncatedBytes = counter("gregor_log_recovery_cut_bytes_total",
		"Bytes that recovery truncated from the ends of logs at startup, because they were incomplete and no valid batch followed. The series without labels is the total.",
		"topic", "partition")
)

var (
	scrubRunning = gauge("gregor_scrub_running", "1 while the scrubber is checking all logs for corruption.")
	scrubLogs    = gauge("gregor_scrub_logs", "Logs in the current or most recent scrub.")
	scrubDone    = gauge("gregor_scrub_logs_done", "Logs that the current or most recent scrub has checked.")
	scrubBytes   = gauge("gregor_scrub_read_bytes", "Bytes that the current or most recent scrub has read.")
	scrubEnded   = gauge("gregor_scrub_last_end_timestamp_seconds",
		"Unix time at which the last complete scrub ended; 0 if none has completed.")
	scrubCorruptRanges = gauge("gregor_scrub_last_damaged_stretches",
		"Corrupt ranges that were known when the last complete scrub ended.")
)

func writeScrub(w *metrics.Writer, p logdir.ScrubProgress, last *logdir.ScrubReport) {
	w.Begin(scrubRunning)
	w.Bool(p.Running)
	w.Single(scrubLogs, p.Logs)
	w.Single(scrubDone, p.LogsDone)
	w.Single(scrubBytes, p.Bytes)
	var ended, ranges int64
	if last != nil {
		ended, ranges = last.Ended.Unix(), int64(len(last.Damage))
	}
	w.Single(scrubEnded, ended)
	w.Single(scrubCorruptRanges, ranges)
}

// corruption accumulates the corrupt ranges, truncations and undecided transactions of all logs.
type corruption struct {
	rows           []corruptRange
	truncated      []partitionRow
	undecided      []partitionRow
	ranges         int
	bytes          int64
	truncatedBytes int64
	txns           int64
}

type corruptRange struct {
	partition topic.Partition
	file      string
	position  int64
	size      int64
}

type partitionRow struct {
	partition topic.Partition
	value     int64
}

// corruptionOf has several short loops for the same reason as logStates.
func corruptionOf(logs []*commitlog.Log) *corruption {
	d := new(corruption)
	for _, l := range logs {
		if ranges := l.Quarantine(); len(ranges) > 0 {
			d.addRanges(l, ranges)
		}
	}
	for _, l := range logs {
		d.addLosses(l.Partition(), l)
	}
	return d
}

func (d *corruption) addRanges(l *commitlog.Log, ranges []commitlog.Quarantined) {
	for _, q := range ranges {
		d.ranges++
		d.bytes += q.Size
		if len(d.rows) < corruptionRowsMax {
			file := filepath.Join(l.Dir(), fmt.Sprintf("%020d.log", q.Segment))
			d.rows = append(d.rows, corruptRange{l.Partition(), file, q.Position, q.Size})
		}
	}
}

// addRemote adds corrupt objects of tiered storage. The size of a corrupt range is not known, so a whole object counts
// with the size of its segment, and a part of it with one byte.
func (d *corruption) addRemote(list []reader.Corruption) {
	for _, c := range list {
		size := int64(1)
		if c.Position < 0 {
			size = c.Segment.Size
		}
		d.ranges++
		d.bytes += size
		if len(d.rows) < corruptionRowsMax {
			p := topic.Partition{Topic: c.Segment.Topic, Partition: c.Segment.Index}
			d.rows = append(d.rows, corruptRange{p, c.Object, c.Position, size})
		}
	}
}

func (d *corruption) addLosses(p topic.Partition, l *commitlog.Log) {
	if n := l.BytesTruncated(); n > 0 {
		d.truncatedBytes += n
		if len(d.truncated) < corruptionRowsMax {
			d.truncated = append(d.truncated, partitionRow{p, n})
		}
	}
	if n := int64(l.UndecidedKnown()); n > 0 {
		d.txns += n
		if len(d.undecided) < corruptionRowsMax {
			d.undecided = append(d.undecided, partitionRow{p, n})
		}
	}
}

func (d *corruption) write(w *metrics.Writer) {
	sortPartitions(d.rows, func(r corruptRange) topic.Partition { return r.partition })
	w.Single(quarantinedRanges, int64(d.ranges))
	w.Begin(quarantinedBytes)
	w.Int(d.bytes)
	for _, r := range d.rows {
		w.Int(r.size, r.partition.Topic, strconv.Itoa(int(r.partition.Partition)), r.file, strconv.FormatInt(r.position, 10))
	}
	writePartitionRows(w, undecidedTxns, d.txns, d.undecided)
	writePartitionRows(w, truncatedBytes, d.truncatedBytes, d.truncated)
}

// writePartitionRows writes the total without labels, followed by one sample for each partition.
func writePartitionRows(w *metrics.Writer, f *metrics.Family, sum int64, rows []partitionRow) {
	sortPartitions(rows, func(r partitionRow) topic.Partition { return r.partition })
	w.Begin(f)
	w.Int(sum)
	for _, r := range rows {
		w.Int(r.value, r.partition.Topic, strconv.Itoa(int(r.partition.Partition)))
	}
}
