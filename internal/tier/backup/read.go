package backup

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Source identifies the cluster that wrote a backup.
type Source struct {
	ClusterID  string
	Generation uuid.UUID
}

func (s Source) prefix() string {
	return url.PathEscape(s.ClusterID) + "/" + s.Generation.String() + "/"
}

func (s Source) series(objects *remote.Storage, name string) series {
	return series{objects: objects, prefix: s.prefix() + name + "/"}
}

// A Backup is the newest intact copy of each series of one Source.
type Backup struct {
	Source
	Metadata
	Image *metadata.Image // nil if no copy of the metadata is intact
	Time  time.Time       // when the metadata was copied

	// Started is false for the backup that a restore has written for a cluster that has not run yet.
	Started bool

	// Load sets these. Positions may have several entries for a partition, one for each replica.
	Groups    Groups
	Positions Positions
	Settings  []Settings
	Schemas   Schemas

	// Skipped has an error for each copy that is corrupt or whose key is missing, and is newer than the copy in use.
	Skipped []error
	// Fallback is set if the newest copy of the metadata is among them.
	Fallback bool

	series map[string]*series
}

// Find reads the metadata of all backups in a bucket, and returns them from the oldest to the newest.
func Find(ctx context.Context, objects *remote.Storage) ([]*Backup, error) {
	names, err := objects.ListState(ctx, "")
	if err != nil {
		return nil, fmt.Errorf("cannot list the backups: %w", err)
	}
	slices.Sort(names)
	var list []*Backup
	for _, name := range names {
		source, seriesName, v, ok := parseName(name)
		if !ok {
			continue
		}
		if len(list) == 0 || list[len(list)-1].Source != source {
			list = append(list, &Backup{Source: source, series: map[string]*series{}})
		}
		b := list[len(list)-1]
		if b.series[seriesName] == nil {
			b.series[seriesName] = new(source.series(objects, seriesName))
		}
		b.series[seriesName].versions = append(b.series[seriesName].versions, v)
	}
	list = slices.DeleteFunc(list, func(b *Backup) bool { return b.series[metadataSeries] == nil }) // an interrupted Save
	for _, b := range list {
		s := b.series[metadataSeries]
		b.Started = s.newest().epoch > 0
		if b.Time, b.Skipped, err = s.read(ctx, &b.Metadata); err != nil {
			return nil, err
		}
		b.Fallback = len(b.Skipped) > 0
		if b.Time.IsZero() {
			continue
		}
		if b.Image, err = b.Metadata.Image(b.ClusterID); err != nil {
			return nil, fmt.Errorf("cannot read the backup %s: %w", s.prefix, err)
		}
	}
	slices.SortStableFunc(list, func(a, b *Backup) int { return a.Time.Compare(b.Time) })
	return list, nil
}

func parseName(name string) (s Source, series string, v version, ok bool) {
	parts := strings.Split(name, "/")
	if len(parts) != 4 {
		return s, "", v, false
	}
	cluster, clusterErr := url.PathUnescape(parts[0])
	generation, err := uuid.Parse(parts[1])
	v, ok = parseVersion(parts[3])
	return Source{cluster, generation}, parts[2], v, ok && err == nil && clusterErr == nil
}

// Load reads the groups, positions, settings and schemas of a backup that Find has returned.
func (b *Backup) Load(ctx context.Context) error {
	for _, name := range slices.Sorted(maps.Keys(b.series)) {
		var groups Groups
		var positions Positions
		var settings *Settings
		var content any
		switch {
		case strings.HasPrefix(name, groupsSeries):
			content = &groups
		case strings.HasPrefix(name, logsSeries):
			content = &positions
		case strings.HasPrefix(name, settingsSeries):
			content = &settings
		case name == schemasSeries:
			content = &b.Schemas
		default:
			continue
		}
		_, skipped, err := b.series[name].read(ctx, content)
		if err != nil {
			return err
		}
		b.Groups, b.Positions, b.Skipped = append(b.Groups, groups...), append(b.Positions, positions...), append(b.Skipped, skipped...)
		if settings != nil && skipped == nil { // an older copy may delete more
			b.Settings = append(b.Settings, *settings)
		}
	}
	return nil
}

// KeyID returns the ID of the key pair that has encrypted the newest copy of the metadata, or "" for plain text.
func (b *Backup) KeyID(ctx context.Context) (string, error) {
	s := b.series[metadataSeries]
	id, err := s.objects.StateKeyID(ctx, s.prefix+s.newest().String())
	if isUnreadable(err) {
		return "unknown", nil // only an encrypted copy has a header that can be corrupt
	}
	return id, err
}

// IsCopy reports whether a state object is a copy of a series.
func IsCopy(name string) bool {
	_, _, _, ok := parseName(name)
	return ok
}

// Supersedes reports whether b continues the cluster of other, after a restore or in a new generation. Within one
// history the later backup counts, because a return to a disk snapshot brings an earlier generation back.
func (b *Backup) Supersedes(other *Backup) bool {
	if b.History != "" && b.History == other.History && !b.Time.Equal(other.Time) {
		return b.Time.After(other.Time)
	}
	return slices.Contains(b.Replaces, ID(other.Generation))
}

// Current returns the backups that no other supersedes. A cluster that has never run adds nothing to the backup from
// which it was restored.
func Current(all []*Backup) []*Backup {
	return slices.DeleteFunc(slices.Clone(all), func(b *Backup) bool {
		return slices.ContainsFunc(all, func(other *Backup) bool {
			replaced := other.Supersedes(b) && (other.Started || !b.Started)
			addsNothing := !b.Started && other.Started && b.Supersedes(other)
			return replaced || addsNothing
		})
	})
}

// Save stores the first backup of a restored cluster, so that its bucket is complete before the cluster has run. The
// metadata comes last, because Find ignores a backup without it.
func (b *Backup) Save(ctx context.Context, objects *remote.Storage) error {
	write := func(name string, content any) error {
		s := b.Source.series(objects, name)
		return s.next(ctx, 0, content, b.Time)
	}
	shards := map[int32]Groups{}
	for _, g := range b.Groups {
		index := topic.PartitionFor(g.ID, int32(len(b.Image.Topic(topic.ConsumerOffsets).Partitions)))
		shards[index] = append(shards[index], g)
	}
	for _, index := range slices.Sorted(maps.Keys(shards)) {
		if err := write(groupsSeries+strconv.Itoa(int(index)), shards[index]); err != nil {
			return err
		}
	}
	for _, s := range b.Settings {
		if err := write(settingsSeries+strconv.Itoa(int(s.Broker)), s); err != nil {
			return err
		}
	}
	if len(b.Schemas) > 0 {
		if err := write(schemasSeries, b.Schemas); err != nil {
			return err
		}
	}
	if err := write(logsSeries+"restored", b.Positions); err != nil {
		return err
	}
	return write(metadataSeries, &b.Metadata)
}
