package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/divergence"
)

// oneHistory returns the uploads of a partition without those that a rollback has discarded, and records the conflicts.
func (p *plan) oneHistory(ctx context.Context, log *plannedPartition) ([]*upload, error) {
	uploads := p.survey.uploads(log.id)
	segments := make([]*remote.Segment, len(uploads))
	for i, u := range uploads {
		segments[i] = &u.Segment
	}
	found, err := divergence.Find(ctx, p.o.Source.Storage, segments)
	if e, ok := errors.AsType[*divergence.ReadError](err); ok {
		return nil, p.survey.drop(ctx, uploads[slices.Index(segments, e.Segment)], e.Err)
	}
	if found.Interleaved {
		c := found.Conflicts[0]
		return nil, fmt.Errorf("%v; both histories were uploaded at the same time and cannot be separated; move the objects of one out of the tier "+
			"(gregor tier check lists them), or give --uploaded-before %s or --exclude %s", c, c.Time(), log.id.Topic)
	}
	t := p.survey.topics[log.id.TopicID]
	if t != nil && t.discarded.ClaimedMs > 0 {
		log.rolledBack = time.UnixMilli(t.discarded.ClaimedMs)
	}
	for _, c := range found.Conflicts {
		log.warnings = append(log.warnings, fmt.Sprintf("%v; the most recent history is restored, and the objects of the other stay in the source; "+
			"--uploaded-before %s restores the earlier one", c, c.Time()))
		if c.Rollback && c.Earlier.EventTimestamp > log.rolledBack.UnixMilli() {
			log.rolledBack = time.UnixMilli(c.Later.EventTimestamp)
		}
	}
	log.diverged = len(found.Conflicts) > 0
	return slices.DeleteFunc(slices.Clone(uploads), func(u *upload) bool { return found.Losers[u.ID] }), nil
}

// reaching returns the uploads that reach the log start offset, or all if none does. The others must not choose the
// history: a discarded segment can have the highest epoch, and outlive the segments that it conflicts with.
func reaching(uploads []*upload, logStart int64) []*upload {
	live := slices.DeleteFunc(slices.Clone(uploads), func(u *upload) bool { return u.End < logStart })
	if len(live) == 0 {
		return uploads
	}
	return live
}

// findSpare selects the unused uploads that the new cluster may delete: those below the log start offset, and copies of
// restored records. In a partition with two histories it selects none.
func (log *plannedPartition) findSpare(uploads []*upload, h history) {
	used := map[uuid.UUID]bool{}
	for _, u := range log.segments {
		used[u.ID] = true
	}
	for _, f := range log.fillers {
		used[f.ID] = true
	}
	for _, u := range uploads {
		switch {
		case used[u.ID], log.diverged:
		case u.End < log.start && u.lastEpoch() <= h.at(log.start), u.End < log.end && u.validEnd(h, log.start) == u.End:
			log.spare = append(log.spare, u)
		default:
			log.warnings = append(log.warnings, fmt.Sprintf("%v belongs to a discarded history of the log; it is not restored, and stays in the source", u.Segment))
		}
	}
}
