package logtest

import (
	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A History is what two copies of a log have at offset 1. Every component that compares logs is tested with all of Histories.
type History struct {
	Name           string
	Earlier, Later record.Batch
	Compacted      bool // the topic is compacted now
	Want           logmatch.Likeness
}

// Histories returns pairs of batches that end at offset 1.
func Histories() []History {
	batch := func(values string, epoch int32, o record.BuilderOptions) record.Batch { // a dot is a compacted record
		o.LeaderEpoch = &epoch
		b := record.NewBuilder(o)
		for i, value := range []byte(values) {
			if value != '.' {
				_ = b.Append(record.Record{Offset: int64(i), Timestamp: 1, Key: []byte{value}, Value: []byte{value}}) // the offsets increase
			}
		}
		return b.Build()
	}
	var plain record.BuilderOptions
	gzip, original := record.BuilderOptions{Codec: record.Gzip}, batch("ab", 1, plain)
	from := func(sequence int32) record.BuilderOptions {
		return record.BuilderOptions{Producer: &record.Producer{ID: 7, BaseSequence: sequence}}
	}
	return []History{
		{"copy", original, original, false, logmatch.Same},
		{"copy of a compacted topic", original, original, true, logmatch.Same},
		{"rollback", original, batch("xy", 1, plain), false, logmatch.Different},
		{"rollback of a compacted topic", original, batch("xy", 1, plain), true, logmatch.Different},
		{"rollback with compression", batch("ab", 1, gzip), batch("xy", 1, gzip), true, logmatch.Different},
		{"sent again to another leader", original, batch("ab", 2, plain), false, logmatch.Different},
		{"lost and covered by an empty batch", original, record.GapBatch(0, 1, 1, -1), false, logmatch.Different},
		{"emptied by compaction", original, record.EmptyBatch(original), true, logmatch.Unknown},
		{"compacted", original, batch(".b", 1, plain), true, logmatch.Unknown},
		{"compacted only in the earlier copy", batch(".b", 1, plain), original, true, logmatch.Unknown},
		{"compacted under an earlier policy", original, batch(".b", 1, plain), false, logmatch.Unknown},
		{"delete horizon", original, batch("ab", 1, record.BuilderOptions{DeleteHorizon: 5}), true, logmatch.Unknown},
		{"two delete horizons", batch("ab", 1, record.BuilderOptions{DeleteHorizon: 4}), batch("ab", 1, record.BuilderOptions{DeleteHorizon: 5}), true, logmatch.Unknown},
		{"compacted and compressed again", batch(".b", 1, gzip), batch(".y", 1, gzip), true, logmatch.Unknown},
		{"rollback, both compacted", batch(".b", 1, plain), batch(".y", 1, plain), true, logmatch.Different},
		{"compacted, in another epoch", original, batch(".b", 2, plain), true, logmatch.Different},
		{"compacted, from another producer", original, batch(".b", 1, from(0)), true, logmatch.Different},
		{"compacted, with another sequence", batch("ab", 1, from(0)), batch(".b", 1, from(2)), true, logmatch.Different},
		{"compacted, with other offsets", batch(".b", 1, plain), batch(".b", 1, record.BuilderOptions{BaseOffset: 1}), true, logmatch.Different},
	}
}
