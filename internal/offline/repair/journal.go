package repair

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/journal"
)

// replayJournal replays and empties the journal of a directory. It precedes every other change, because the entries of
// the journal must not outlast one.
func replayJournal(g *guard, d *logDir, out *Report) error {
	result, err := journal.Replay(g, d.Path, time.Now())
	reportReplay(d, result, out)
	return err
}

func reportReplay(d *logDir, r journal.Result, out *Report) {
	file := d.File(checkpoint.Journal)
	for _, a := range r.Restored {
		dir := d.File(a.Partition.String())
		out.step(Restore, dir, "%s from %s", offsets(a.First, a.End), checkpoint.Journal)
		out.Restored = append(out.Restored, Range{
			Topic: a.Partition.Topic, Partition: a.Partition.Partition, Dir: dir,
			First: a.First, Last: a.End - 1, Source: file,
		})
	}
	for _, a := range r.SetAside {
		out.step(SetAside, file, "%s of %v go to a -stray directory, because %s",
			offsets(a.First, a.End), a.Partition, a.Reason)
		out.Unresolved = append(out.Unresolved, Problem{file,
			offsets(a.First, a.End) + " of " + a.Partition.String() + " no longer fit their log",
			"print them with gregor dump from the partition's -stray directory, and produce those that you need again"})
	}
	if r.Corruption != nil {
		out.step(SetAside, file, "%v", r.Corruption)
		out.Unresolved = append(out.Unresolved, Problem{file,
			"is corrupt, so after a power loss any partition of the directory may lack its last records",
			"start gregor, which takes them from other replicas or skips their offsets"})
	}
}
