package readonly

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// renames maps the names that partitions have on the disk to their current ones.
type renames map[topic.Partition]topic.Partition

// followRenames gives the replicas of a topic that was undeleted under another name that name, in the overlay. The metadata
// must list the former name, because a directory that was copied by hand has the topic ID too.
func (v *View) followRenames(context.Context) error {
	var renamed []string
	for _, d := range v.Dirs {
		moves := v.renamesIn(d)
		if len(moves) == 0 {
			continue
		}
		d.missedRename = true
		for _, r := range d.replicas {
			if to, ok := moves[r.id]; ok {
				renamed = append(renamed, r.path()+" as "+to.String())
			}
		}
		if err := errors.Join(v.renameReplicas(d, moves), v.renameCheckpoints(d, moves)); err != nil {
			return err
		}
	}
	if len(renamed) > 0 {
		v.report(problem.ReadOnlyRenamed, "replicas count under the name that an undelete has given their topic",
			`see "Renamed topics" in docs/rescue.md`, renamed)
	}
	return nil
}

// renamesIn returns the renames of a directory's replicas. It leaves out a replica whose partition the directory has twice.
func (v *View) renamesIn(d *Dir) renames {
	taken := map[topic.Partition]bool{}
	for _, r := range d.replicas {
		t := v.stored.Topic(r.id.Topic)
		taken[r.id] = t != nil && (r.topicID == t.ID || r.topicID.IsZero())
	}
	moves := renames{}
	for _, r := range d.replicas {
		t := v.stored.TopicByID(r.topicID)
		if t == nil || !undeletestate.MissedDeletion(v.stored, t.ID, r.id.Topic) {
			continue
		}
		if to := (topic.Partition{Topic: t.Name, Partition: r.id.Partition}); !taken[to] && v.stored.Partition(to) != nil {
			moves[r.id], taken[to] = to, true
		}
	}
	return moves
}

// renameReplicas renames in two steps, because topics may have exchanged their names. It hides a replica of another topic
// that has one of the new names.
func (v *View) renameReplicas(d *Dir, moves renames) (err error) {
	const suffix = ".renamed"
	targets := map[topic.Partition]bool{}
	for from, to := range moves {
		targets[to], err = true, errors.Join(err, v.fs.Rename(d.file(from.String()), d.file(to.String()+suffix)))
	}
	d.replicas = slices.DeleteFunc(d.replicas, func(r *Replica) bool {
		if to, ok := moves[r.id]; ok {
			r.formerName, r.id = r.id.String(), to
			return false
		}
		if targets[r.id] {
			v.ofOtherTopics, err = append(v.ofOtherTopics, r.path()), errors.Join(err, v.fs.Hide(r.overlayPath()))
		}
		return targets[r.id]
	})
	for to := range targets {
		err = errors.Join(err, v.fs.Rename(d.file(to.String()+suffix), d.file(to.String())))
	}
	return err
}

// renameCheckpoints moves the entries of renamed replicas. Without them, deleted records would reappear and lost ones would
// go unnoticed. A corrupt file stays as it is, so that loading reports it.
func (v *View) renameCheckpoints(d *Dir, moves renames) (err error) {
	for _, name := range []string{checkpoint.RecoveryPoints, checkpoint.HighWatermarks, checkpoint.LogStartOffsets, checkpoint.CleanerOffsets} {
		if entries, unreadable := checkpoint.ReadOffsets(v.fs, d.file(name)); unreadable == nil {
			err = errors.Join(err, checkpoint.WriteOffsets(v.fs, d.file(name), renameKeys(entries, moves)))
		}
	}
	if starts, _ := checkpoint.ReadLogStarts(v.fs, d.file(checkpoint.LogStarts)); starts.Complete {
		_, failure := checkpoint.WriteLogStarts(v.fs, d.file(checkpoint.LogStarts), renameKeys(starts.Entries, moves))
		err = errors.Join(err, failure)
	}
	limits, _ := checkpoint.ReadTruncations(v.fs, d.file(checkpoint.Truncations))
	if len(limits) > 0 {
		err = errors.Join(err, v.fs.Hide(d.file(checkpoint.Truncations)))
	}
	var size int64
	for p, limit := range renameKeys(limits, moves) {
		if err == nil {
			size, err = checkpoint.AppendTruncation(v.fs, d.file(checkpoint.Truncations), size, p, limit)
		}
	}
	return err
}

func renameKeys[V any](entries map[topic.Partition]V, moves renames) map[topic.Partition]V {
	result := maps.Clone(entries)
	for from, to := range moves {
		delete(result, from)
		delete(result, to)
	}
	for from, to := range moves {
		if value, ok := entries[from]; ok {
			result[to] = value
		}
	}
	return result
}
