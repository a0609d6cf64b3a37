package repair

import (
	"context"
	"errors"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

var errLostInBackup = errors.New("the cluster could not serve these offsets to the backup")

// BackupSource returns the source for one backup of a repository. An empty ID selects the latest.
func BackupSource(ctx context.Context, repository *archive.Repository, id string) (Source, error) {
	snapshot, err := repository.Choose(ctx, archive.Selection{Backup: id})
	if err != nil {
		return Source{}, err
	}
	name := fmt.Sprintf("backup %s in %s", snapshot.ID, repository.URL())
	unread := snapshot.GapSet()
	open := func(ctx context.Context, p topic.Partition) (*Copy, error) {
		stored := snapshot.Partition(p.Topic, p.Partition)
		if stored == nil {
			return nil, nil
		}
		r := &backupReader{ctx: ctx, repository: repository, partition: stored}
		return &Copy{
			Name:      name,
			TopicID:   snapshot.Topic(p.Topic).UUID(),
			Start:     stored.Start,
			End:       stored.End,
			Epoch:     stored.LeaderEpoch,
			HistoryID: snapshot.HistoryID,
			Unread:    unread[archive.UnreadFrom(p, stored.End)],
			Read:      r.read,
			Close:     func() {},
		}, nil
	}
	byID := map[uuid.UUID][]holding{}
	for _, t := range snapshot.Topics {
		for i := range t.Partitions {
			p := topic.Partition{Topic: t.Name, Partition: int32(i)}
			where := fmt.Sprintf("%v of %s", p, name)
			byID[t.UUID()] = append(byID[t.UUID()], holding{Partition: p, where: where, verified: true})
		}
	}
	return Source{
		Name: name, ClusterID: snapshot.ClusterID, Open: open,
		withID: func(id uuid.UUID) []holding { return byID[id] }, metadata: func() *metadata.Image { return nil },
	}, nil
}

// A backupReader keeps the last object that it has read, because a repair reads each range several times.
type backupReader struct {
	ctx        context.Context
	repository *archive.Repository
	partition  *archive.Partition

	from int64 // the offset for which set was read
	set  []byte
}

func (r *backupReader) read(offset int64) ([]byte, error) {
	set := setFrom(r.set, offset)
	if offset < r.from || len(set) == 0 {
		r.from = offset
		r.set = r.set[:0]
		for batches, err := range r.repository.Sets(r.ctx, r.partition, offset) {
			if err != nil {
				return nil, err
			}
			r.set = append(r.set, batches...)
			break
		}
		set = r.set
	}
	// The backup does not say which of its gaps are losses, so none after the first loss counts as compaction.
	next := r.partition.End
	if b, err := record.First(set); err == nil {
		next, _ = b.FirstOffset() // the caller rejects a malformed batch
	}
	if lost := r.partition.FirstLost; lost != nil && next > max(offset, *lost) {
		return nil, &segment.CorruptError{Offset: offset, End: next, Err: errLostInBackup}
	}
	return set, nil
}

// setFrom drops the batches that end before an offset.
func setFrom(set []byte, offset int64) []byte {
	for {
		b, err := record.First(set)
		if err != nil || b.LastOffset() >= offset {
			return set
		}
		set = set[len(b):]
	}
}
