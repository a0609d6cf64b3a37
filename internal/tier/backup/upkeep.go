package backup

import (
	"context"
	"errors"
	"path"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

// auditIntervals is the number of backup intervals between two comparisons of the Writer's state with the store.
const auditIntervals = 10

// audit makes the Writer list a series again if its newest copy is not the expected one. Otherwise a part that does not
// change would never be stored again after its objects were lost.
func (w *Writer) audit(ctx context.Context) error {
	if time.Since(w.audited)/auditIntervals < w.o.Interval {
		return nil
	}
	names, err := w.o.Storage.ListState(ctx, w.source.prefix())
	if err != nil {
		return err
	}
	newest := map[string]string{}
	for _, name := range names {
		prefix, v := path.Split(name)
		newest[prefix] = max(newest[prefix], v)
	}
	all := []*series{&w.metadata, &w.settings, &w.logs, &w.schemas.series}
	for _, s := range w.groups {
		all = append(all, &s.series)
	}
	for _, s := range all {
		if len(s.versions) > 0 && newest[s.prefix] != s.newest().String() {
			s.listed = false
		}
	}
	w.audited = time.Now()
	return nil
}

// reencrypt puts all copies of this cluster and of those that it replaces under the active key. Every broker does that
// after its startup, because only a restart changes its key. The first broker repeats it when another has left, which may
// have used another key.
func (w *Writer) reencrypt(ctx context.Context, img *metadata.Image) error {
	active := []int32{}
	for _, b := range img.Brokers() {
		if b.Active() {
			active = append(active, b.ID)
		}
	}
	left := slices.ContainsFunc(w.active, func(id int32) bool { return !slices.Contains(active, id) })
	if w.o.Storage.Encrypts() && (w.active == nil || left && w.writesFirst(img)) {
		names, err := w.o.Storage.ListState(ctx, "")
		if err != nil {
			return err
		}
		slices.Sort(names)
		for _, name := range names {
			source, _, v, ok := parseName(name)
			if !ok || source != w.source && !slices.Contains(w.previous.replaces, ID(source.Generation)) {
				continue
			}
			switch err := reencryptCopy(ctx, w.o.Storage, name, v); {
			case errors.Is(err, remote.ErrMissing): // its writer has pruned it
			case isUnreadable(err):
				w.o.Logger.Warn("cannot encrypt a copy of the backup with the active key; a restore skips that copy", "name", name, "err", err)
			case err != nil:
				return err
			}
		}
	}
	w.active = active
	return nil
}

// reencryptCopy replaces a copy with the same content under the active key.
func reencryptCopy(ctx context.Context, objects *remote.Storage, name string, v version) error {
	key, err := objects.StateKeyID(ctx, name)
	if err != nil || key == objects.ActiveKey() {
		return err
	}
	data, err := objects.GetState(ctx, name)
	if err == nil {
		_, err = decode(data, v.digest)
	}
	if err != nil {
		return err
	}
	return objects.PutState(ctx, name, data)
}

// predecessor returns what the first copy of a generation takes over from the cluster's earlier generations, which exist
// after __remote_log_metadata was recreated.
func (w *Writer) predecessor(ctx context.Context, img *metadata.Image) (p previous, _ error) {
	all, err := Find(ctx, w.o.Storage)
	for _, b := range all {
		otherGeneration := b.Source != w.source && b.ClusterID == img.ClusterID
		hasRun := b.Image != nil && b.Started
		if !otherGeneration || !hasRun || slices.Contains(b.Replaces, ID(w.source.Generation)) {
			continue
		}
		same := b.History == lineage.Of(img).ID
		if b.History == "" { // from an earlier release, or with Kafka's controllers
			same = slices.ContainsFunc(slices.Collect(b.Image.Topics()), func(t *metadata.Topic) bool { return img.TopicByID(t.ID) != nil })
		}
		if !same {
			continue
		}
		p.deleted = b.Deleted
		for _, id := range append(b.Replaces, ID(b.Generation)) {
			if !slices.Contains(p.replaces, id) {
				p.replaces = append(p.replaces, id)
			}
		}
	}
	return p, err
}
