package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Traces is what the backups in a tier show about one cluster. Releases that do not record the tier's owner leave
// nothing else.
type Traces struct {
	Successors []uuid.UUID // the generations that were restored from the cluster
	Objects    []string    // the names of the cluster's state objects
	Others     []Metadata  // of the other clusters

	// Epoch and Offset are the version of the cluster's newest copy of the metadata. Epoch is 0 if it has written none.
	Epoch  int32
	Offset int64
}

// FindTraces returns the Traces of the cluster that has the given generations. It skips the backups that it cannot
// decrypt, because independent clusters may share a prefix. filter receives the result of reading each backup of another
// cluster, and may return nil in place of an error to skip that backup too.
func FindTraces(ctx context.Context, objects *remote.Storage, generations []uuid.UUID, filter func(Source, error) error) (t Traces, failure error) {
	names, err := objects.ListState(ctx, "")
	if err != nil {
		return t, fmt.Errorf("cannot list the backups: %w", err)
	}
	slices.Sort(names)
	others := map[Source][]version{}
	for _, name := range names {
		source, seriesName, v, ok := parseName(name)
		own := ok && slices.Contains(generations, source.Generation)
		if own {
			t.Objects = append(t.Objects, name)
		}
		switch {
		case !ok || seriesName != metadataSeries:
		case !own:
			others[source] = append(others[source], v)
		case v.epoch >= t.Epoch:
			t.Epoch, t.Offset = v.epoch, v.sequence
		}
	}
	for source, versions := range others {
		var m Metadata
		s := source.series(objects, metadataSeries)
		s.versions = versions
		_, _, err := s.read(ctx, &m)
		if !errors.Is(err, remote.ErrNoKey) {
			failure = cmp.Or(failure, filter(source, err))
		}
		t.Others = append(t.Others, m)
		if slices.ContainsFunc(m.Replaces, func(id ID) bool { return slices.Contains(generations, uuid.UUID(id)) }) {
			t.Successors = append(t.Successors, source.Generation)
		}
	}
	return t, failure
}
