package commitlog

import (
	"math"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A Config holds the topic settings that concern a log, under Kafka's names (Kafka class LogConfig). It is a value: use
// Log.SetConfig to change the settings of a log.
type Config struct {
	SegmentBytes       int   // segment.bytes: exceeded by one replicated batch, or if a roll is postponed
	SegmentMs          int64 // segment.ms: span of record timestamps that rolls a segment
	SegmentJitterMs    int64 // segment.jitter.ms: random reduction of segment.ms
	SegmentIndexBytes  int   // segment.index.bytes: size limit of one index file
	IndexIntervalBytes int   // index.interval.bytes

	FlushMessages int64 // flush.messages: unflushed records that force a flush
	FlushMs       int64 // flush.ms, or FlushSoon: for the task that flushes by time

	DurableByDefault bool // FlushMessages is 1 only because no flush key is set

	RetentionBytes    int64 // retention.bytes: negative is no limit
	RetentionMs       int64 // retention.ms: negative is no limit
	FileDeleteDelayMs int64 // file.delete.delay.ms

	Tiered              bool  // remote.storage.enable, on a broker with tiered storage
	CopyDisabled        bool  // remote.log.copy.disable
	DeleteOnDisable     bool  // remote.log.delete.on.disable
	LocalRetentionMs    int64 // local.retention.ms; see LocalRetention
	LocalRetentionBytes int64 // local.retention.bytes
	CopyLagMs           int64 // remote.copy.lag.ms
	CopyLagBytes        int64 // remote.copy.lag.bytes

	Compact            bool    // cleanup.policy has "compact"
	Delete             bool    // cleanup.policy has "delete"
	DeleteRetentionMs  int64   // delete.retention.ms: how long a tombstone is kept
	MinCompactionLagMs int64   // min.compaction.lag.ms
	MaxCompactionLagMs int64   // max.compaction.lag.ms
	MinCleanableRatio  float64 // min.cleanable.dirty.ratio

	CompactionStrategy CompactionStrategy // gregor.compaction.strategy
	CompactionHeader   string             // gregor.compaction.strategy.header, for CompactByHeader

	MessageFormat               int8                 // message.format.version: 0, 1 or 2
	DownConversion              bool                 // message.downconversion.enable
	MaxMessageBytes             int                  // max.message.bytes: size limit of a batch, header included
	MaxDecompressedMessageBytes int                  // max.decompressed.message.bytes
	TrustCompressed             bool                 // gregor.compressed.validation is header
	Schemas                     record.SchemaRules   // confluent.value.schema.validation and its relatives
	Compression                 record.Codec         // compression.type; record.AsProduced for producer
	GzipLevel                   int                  // compression.gzip.level
	LZ4Level                    int                  // compression.lz4.level
	ZstdLevel                   int                  // compression.zstd.level
	TimestampType               record.TimestampType // message.timestamp.type
	TimestampBeforeMaxMs        int64                // message.timestamp.before.max.ms
	TimestampAfterMaxMs         int64                // message.timestamp.after.max.ms

	MinInsyncReplicas     int  // min.insync.replicas
	UncleanLeaderElection bool // unclean.leader.election.enable
	Preallocate           bool // preallocate
}

// A CompactionStrategy selects the record that compaction keeps for a key (KIP-280). In a tie, the record with the
// highest offset wins.
type CompactionStrategy int8

const (
	CompactByOffset    CompactionStrategy = iota // the last record, as in Kafka
	CompactByTimestamp                           // the record with the newest timestamp
	CompactByHeader                              // the record with the highest version in a header
)

// defaultIndexBytes is the default of segment.index.bytes.
const defaultIndexBytes = 10 << 20

// DefaultConfig returns Kafka's defaults.
func DefaultConfig() Config {
	return Config{
		SegmentBytes:                1 << 30,
		SegmentMs:                   7 * 24 * 3600 * 1000,
		SegmentIndexBytes:           defaultIndexBytes,
		IndexIntervalBytes:          4096,
		FlushMessages:               math.MaxInt64,
		FlushMs:                     FlushSoon,
		RetentionBytes:              -1,
		RetentionMs:                 7 * 24 * 3600 * 1000,
		FileDeleteDelayMs:           60_000,
		LocalRetentionMs:            AsTotalRetention,
		LocalRetentionBytes:         AsTotalRetention,
		CopyLagBytes:                AsLocalRetention,
		Delete:                      true,
		DeleteRetentionMs:           24 * 3600 * 1000,
		MaxCompactionLagMs:          math.MaxInt64,
		MinCleanableRatio:           0.5,
		MessageFormat:               2,
		DownConversion:              true,
		MaxMessageBytes:             1<<20 + record.LogOverhead,
		MaxDecompressedMessageBytes: math.MaxInt32 - 8,
		Compression:                 record.AsProduced,
		GzipLevel:                   -1,
		LZ4Level:                    9,
		ZstdLevel:                   3,
		TimestampBeforeMaxMs:        math.MaxInt64,
		TimestampAfterMaxMs:         3600 * 1000,
		MinInsyncReplicas:           1,
	}
}

// Level returns the compression level for a codec. With compression.type=producer, a set is recompressed only if its
// offsets are not consecutive from 0.
func (c *Config) Level(codec record.Codec) int {
	switch codec {
	case record.Gzip:
		return c.GzipLevel
	case record.LZ4:
		return c.LZ4Level
	case record.Zstd:
		return c.ZstdLevel
	}
	return 0
}

// durable reports whether every record is synced before it is acknowledged or consumed.
func (c *Config) durable() bool { return c.FlushMessages == 1 }

// NeverCompact is a value of Config.MinCompactionLagMs that no record reaches. It fits into a time.Duration.
const NeverCompact = 200 * 365 * 24 * 3600 * 1000

// Special values of Config.FlushMs.
const (
	FlushSoon  = -1            // flush.ms is not set, so the log is synced as often as the disk easily allows
	FlushNever = math.MaxInt64 // the kernel decides when records are written
)

// maxSegmentMs returns the age at which a segment rolls. In a compacted log max.compaction.lag.ms can lower it, because
// the active segment is never cleaned.
func (c *Config) maxSegmentMs() int64 {
	if c.Compact && c.MaxCompactionLagMs > 0 {
		return min(c.SegmentMs, c.MaxCompactionLagMs)
	}
	return c.SegmentMs
}

// segmentConfig returns the configuration for the log's segments.
func (l *Log) segmentConfig(c *Config) segment.Config {
	sc := segment.Config{
		IndexIntervalBytes: c.indexInterval(),
		MaxIndexSize:       c.SegmentIndexBytes,
		Files:              l.disk.Caches.Files,
		Indexes:            l.disk.Caches.Indexes,
	}
	if c.Preallocate {
		sc.Preallocate = int64(c.SegmentBytes)
	}
	return segment.WithReadErrors(sc, l.readFailed)
}

// indexInterval returns index.interval.bytes for segment.Config, where a negative value counts as 0.
func (c *Config) indexInterval() int {
	if c.IndexIntervalBytes == 0 {
		return -1
	}
	return c.IndexIntervalBytes
}
