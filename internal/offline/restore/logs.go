package restore

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
	fillers "github.com/gregor-kafka/gregor/internal/tier/filler"
)

// A plannedPartition is a partition of the new cluster. The log of a topic that is not tiered is empty and starts at 0.
type plannedPartition struct {
	id          remote.Partition
	replicas    []int32
	leaderEpoch int32

	archived *archive.Partition // its records, if the source is an archive
	resumed  *prefix            // the records that an interrupted restore has written; may be nil

	start, end int64 // the log start offset, and the offset after the last record in the tier
	epochs     history
	segments   []*upload // in the order of the log
	fillers    []filler
	spare      []*upload // see findSpare

	diverged   bool          // the source has segments of several histories
	rolledBack time.Time     // of the claim or the first upload after the last rollback, or zero
	backupLag  time.Duration // for how long uploads have continued past the offsets in the backup
	warnings   []string

	snapshot      []byte          // of the producers at end
	markers       []record.EndTxn // for the transactions that are open at end
	producerIDMax int64
	aborted       int // incomplete transactions
	missing       []Missing
}

// planLogs plans the logs of all partitions. It returns errUnusable if it has found corrupt segments.
func (p *plan) planLogs(ctx context.Context) error {
	positions := p.old.Positions.Latest()
	var all []*plannedPartition
	for _, t := range p.sortedTopics() {
		for i, log := range t.partitions {
			log.id = remote.Partition{Topic: t.name, TopicID: t.id, Index: int32(i)}
			all = append(all, log)
		}
	}
	var unusable atomic.Bool
	err := p.o.each(ctx, "choosing segments", len(all), concurrentReads, func(ctx context.Context, i int) (err error) {
		log := all[i]
		switch old := positions[backup.PartitionID{TopicID: log.id.TopicID, Index: log.id.Index}]; {
		case p.topics[log.id.Topic].tiered():
			err = p.planTiered(ctx, log, old)
		case !topic.IsBrokerState(log.id.Topic) && !p.restoresSchemasTo(log.id.Topic):
			log.lacks(old.LogStart, old.HighWatermark-1, notTiered)
		}
		log.leaderEpoch += metadata.EpochMargin
		if errors.Is(err, errUnusable) {
			unusable.Store(true)
			return nil
		}
		return err
	})
	if err == nil && unusable.Load() {
		return errUnusable
	}
	for _, log := range all {
		p.report.Missing = append(p.report.Missing, log.missing...)
		p.report.Warnings = append(p.report.Warnings, log.warnings...)
		if p.topics[log.id.Topic].tiered() {
			p.report.Partitions = append(p.report.Partitions, log.summary())
		}
	}
	return err
}

func (log *plannedPartition) lacks(first, last int64, reason string) {
	if first <= last {
		log.missing = append(log.missing, Missing{log.id.Topic, log.id.Index, first, last, reason})
	}
}

func (log *plannedPartition) summary() Partition {
	s := Partition{
		Topic: log.id.Topic, TopicID: log.id.TopicID.String(), Partition: log.id.Index, LogStart: log.start, End: log.end,
		Segments: len(log.segments), AbortedTransactions: log.aborted,
	}
	for _, u := range log.segments {
		s.Bytes += u.Size
	}
	return s
}

// planTiered chooses the segments of a partition. old is its position in the backup.
func (p *plan) planTiered(ctx context.Context, log *plannedPartition, old backup.Position) error {
	log.start, log.end = old.LogStart, old.LogStart
	uploads, err := p.oneHistory(ctx, log)
	if err != nil {
		return err
	}
	if len(uploads) > 0 {
		top := newest(reaching(uploads, old.LogStart))
		text, err := p.o.Source.Storage.Index(ctx, &top.Segment, remote.LeaderEpochs)
		if err != nil {
			return p.survey.drop(ctx, top, err)
		}
		h, err := checkpoint.ParseEpochs(text)
		if err != nil || len(h) == 0 {
			h = top.Epochs
		}
		if len(h) > 0 { // a leader's epochs begin at its log start offset, which may be later than that of the backup
			log.start, log.leaderEpoch = max(log.start, h[0].StartOffset), max(log.leaderEpoch, h[len(h)-1].Epoch)
		}
		log.end = max(log.start, top.End+1)
		if err := p.follow(ctx, log, chain(uploads, top, h, log.start), h); err != nil {
			return err
		}
		log.findSpare(uploads, h)
		log.backupLag = uploadSpan(log.segments, old.HighWatermark)
	}
	if !p.o.UploadedBefore.IsZero() {
		log.lacks(log.end, old.HighWatermark-1, leftOut)
		return nil
	}
	uploaded := max(log.end, old.Uploaded, p.survey.uploadedEnd(log.id))
	if uploaded > max(log.end, old.Uploaded) { // the end of an unreadable segment may be unknown
		uploaded = max(uploaded, old.HighWatermark)
	}
	log.lacks(log.end, uploaded-1, lost)
	log.lacks(uploaded, old.HighWatermark-1, notUploaded)
	return nil
}

// follow makes links the records of log.
func (p *plan) follow(ctx context.Context, log *plannedPartition, links []link, h history) error {
	if len(links) == 0 {
		return nil
	}
	if first := links[0]; first.upload == nil {
		log.lacks(first.first, first.last, expired)
		log.start, links = first.last+1, links[1:]
	}
	log.epochs = h.within(log.start, log.end-1)
	for i, l := range links {
		if l.upload != nil {
			log.segments = append(log.segments, l.upload)
			continue
		}
		log.lacks(l.first, l.last, lost)
		before := links[i-1].upload
		_, markers, err := p.endTransactions(ctx, log, before, l.first, l.last)
		if err != nil {
			return err
		}
		log.fillers = append(log.fillers, newFiller(before, l, log.epochs, markers))
	}
	snapshot, markers, err := p.endTransactions(ctx, log, links[len(links)-1].upload, log.end, -1)
	for _, m := range markers {
		log.markers = append(log.markers, m.EndTxn)
	}
	log.snapshot = snapshot
	return err
}

// endTransactions returns the producer snapshot of u, and markers for the transactions that are open at its end. They have
// consecutive offsets from first on. If last is not -1, the log continues after last, and transactions that are known to
// end there get no marker.
func (p *plan) endTransactions(ctx context.Context, log *plannedPartition, u *upload, first, last int64) (snapshot []byte, markers []fillers.Marker, _ error) {
	snapshot, err := p.o.Source.Storage.Index(ctx, &u.Segment, remote.ProducerSnapshot)
	if err != nil {
		return nil, nil, p.survey.drop(ctx, u, err)
	}
	state := producer.NewState(u.End + 1)
	if len(snapshot) == 0 {
		snapshot = state.Encode()
	} else if state, err = producer.DecodeSnapshot(snapshot, u.End+1, nil); err != nil {
		return nil, nil, p.survey.drop(ctx, u, &remote.CorruptError{Object: p.o.Source.Storage.Object(&u.Segment), Position: -1, Start: u.Start, End: u.End, Err: err})
	}
	boundary := fillers.Boundary{End: u.End + 1, Producers: state.Infos(), Outcomes: u.outcomes}
	for _, info := range boundary.Producers {
		log.producerIDMax = max(log.producerIDMax, info.ProducerID)
	}
	markers = boundary.Markers(first, last, p.now.UnixMilli())
	for _, m := range markers {
		if m.Incomplete {
			log.aborted++
		}
	}
	return snapshot, markers, nil
}
