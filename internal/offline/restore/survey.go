package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
	"github.com/gregor-kafka/gregor/internal/tier/discarded"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
)

// A survey is the content of the source.
type survey struct {
	storage *remote.Storage
	keyID   string // of a key pair that the lost cluster has encrypted with, or ""

	backup *backup.Backup   // nil if the bucket has none
	others []*backup.Backup // of other clusters, and of the clusters that backup replaces
	topics map[uuid.UUID]*foundTopic

	hasUnusedBackup  bool // backup is nil, because the bucket's one is unreadable or Options.WithoutBackup is set
	hasUnusedSchemas bool // backup is nil, but a cluster has stored the state of its schema registry

	// replaces lists the generations that the new cluster supersedes in its tier.
	replaces []backup.ID

	mu            sync.Mutex // guards the following fields, and the uploads of the topics during drop
	warnings      []string
	unreadableEnd map[remote.Partition]int64 // see uploadedEnd
}

// A foundTopic is the segments that have one topic ID.
type foundTopic struct {
	name       string
	id         uuid.UUID
	partitions map[int32][]*upload // sorted by start offset; a partition may have none

	discarded discarded.Record
	tooLate   []uuid.UUID // the uploads that Options.UploadedBefore leaves out

	// The times of the first and the last upload. They are zero if no segment is complete.
	first, last time.Time
}

func newSurvey(ctx context.Context, o *Options) (*survey, error) {
	s := &survey{storage: o.Source.Storage, unreadableEnd: map[remote.Partition]int64{}, topics: map[uuid.UUID]*foundTopic{}}
	if err := s.chooseBackup(ctx, o); err != nil {
		return nil, err
	}
	if s.backup == nil {
		var err error
		if s.hasUnusedSchemas, err = backup.HasSchemas(ctx, s.storage); err != nil {
			return nil, err
		}
	}
	var list []remote.Listed
	incomplete := 0
	err := o.Source.Storage.List(ctx, func(l remote.Listed) error {
		p := l.Segment.Partition
		if s.topics[p.TopicID] == nil {
			s.topics[p.TopicID] = &foundTopic{name: p.Topic, id: p.TopicID, partitions: map[int32][]*upload{}}
		}
		s.topics[p.TopicID].partitions[p.Index] = nil
		switch {
		case l.Complete:
			list = append(list, l)
		case l.Committed():
			s.warnings = append(s.warnings, "a segment was skipped, because its object "+l.Missing[0]+" is missing")
			s.markUnreadable(&l.Segment)
		default:
			incomplete++
		}
		return nil
	})
	switch {
	case err != nil:
		return nil, fmt.Errorf("cannot list %s: %w", o.Source.Config.URL, err)
	case s.backup == nil && len(list) == 0:
		return nil, fmt.Errorf("%s has neither a backup nor a segment; check the bucket and the prefix", o.Source.Config.URL)
	case incomplete > 0:
		s.warnings = append(s.warnings, fmt.Sprintf("segments that lack some of their objects were ignored: %d; an interrupted upload or deletion leaves such segments", incomplete))
	}
	list, err = s.withoutDiscarded(ctx, o, list)
	if err != nil {
		return nil, err
	}
	uploads := make([]*upload, len(list))
	err = o.each(ctx, "reading manifests", len(list), concurrentReads, func(ctx context.Context, i int) error {
		u, err := s.describe(ctx, list[i])
		if errors.As(err, new(*remote.CorruptError)) {
			u, err = s.describe(ctx, list[i])
		}
		if err != nil {
			return s.skip(ctx, &list[i].Segment, err)
		}
		uploads[i] = u
		return nil
	})
	for i, u := range uploads {
		t := s.topics[list[i].Segment.TopicID]
		switch {
		case u == nil:
		case o.UploadedBefore.IsZero() || u.EventTimestamp < o.UploadedBefore.UnixMilli():
			t.add(u, list[i].Modified)
		default:
			t.tooLate = append(t.tooLate, u.ID)
		}
	}
	for _, t := range s.topics {
		for _, uploads := range t.partitions {
			slices.SortFunc(uploads, func(a, b *upload) int { return cmp.Or(cmp.Compare(a.Start, b.Start), uuid.Compare(a.ID, b.ID)) })
		}
	}
	return s, err
}

// add prefers the time in the manifest to that of the objects, which changes when a bucket is copied.
func (t *foundTopic) add(u *upload, at time.Time) {
	if u.EventTimestamp > 0 {
		at = time.UnixMilli(u.EventTimestamp)
	}
	if t.first.IsZero() || at.Before(t.first) {
		t.first = at
	}
	if at.After(t.last) {
		t.last = at
	}
	t.partitions[u.Index] = append(t.partitions[u.Index], u)
}

func (s *survey) describe(ctx context.Context, l remote.Listed) (u *upload, err error) {
	u = new(upload)
	u.Segment, u.outcomes, err = s.storage.Describe(ctx, l)
	if err == nil {
		u.keyID, err = s.storage.SegmentKeyID(ctx, &u.Segment)
	}
	return u, err
}

// uploads returns the usable segments of a partition.
func (s *survey) uploads(p remote.Partition) []*upload {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t := s.topics[p.TopicID]; t != nil {
		return t.partitions[p.Index]
	}
	return nil
}

// chooseBackup selects the requested backup, or else the only one that no other replaces.
func (s *survey) chooseBackup(ctx context.Context, o *Options) error {
	all, err := owner.FindBackups(ctx, o.Source.Storage)
	if err != nil {
		return err
	}
	current := backup.Current(all)
	var candidates []*backup.Backup
	for _, b := range all {
		if b.Generation.String() == o.Backup || slices.Contains(current, b) && (o.Backup == "" || o.Backup == b.ClusterID) {
			candidates = append(candidates, b)
		}
	}
	switch {
	case len(candidates) > 1:
		return fmt.Errorf("%s has backups of several clusters; choose one with --backup:%s", o.Source.Config.URL, describeBackups(candidates))
	case len(candidates) == 0 && o.Backup != "":
		return fmt.Errorf("%s has no backup %q%s", o.Source.Config.URL, o.Backup, describeBackups(all))
	case len(candidates) == 0:
		return nil
	}
	chosen := candidates[0]
	s.others = slices.DeleteFunc(all, func(b *backup.Backup) bool { return b == chosen })
	s.replaces = append(slices.Clone(chosen.Replaces), backup.ID(chosen.Generation))
	for _, b := range s.others {
		if !slices.Contains(s.replaces, backup.ID(b.Generation)) && (chosen.Supersedes(b) || !b.Started && b.Supersedes(chosen)) {
			s.replaces = append(s.replaces, backup.ID(b.Generation))
		}
	}
	s.keyID, err = keyOf(ctx, o.Source.Storage, chosen)
	s.hasUnusedBackup = true
	if err != nil || o.WithoutBackup {
		return err
	}
	if err := chosen.Load(ctx); err != nil {
		return err
	}
	for _, err := range chosen.Skipped {
		if chosen.Image == nil && errors.Is(err, remote.ErrNoKey) {
			return fmt.Errorf("%w; if that key is lost, --without-backup restores the segments alone", err)
		}
		s.warnings = append(s.warnings, err.Error())
	}
	if chosen.Image != nil {
		s.backup, s.hasUnusedBackup = chosen, false
	}
	return nil
}

func describeBackups(list []*backup.Backup) string {
	var b strings.Builder
	for _, found := range list {
		fmt.Fprintf(&b, "\n  %s  cluster %s, ", found.Generation, found.ClusterID)
		if found.Image == nil {
			b.WriteString("corrupt, or its key is missing")
		} else {
			fmt.Fprintf(&b, "%d topics, metadata of %s", countTopics(found.Image), found.Time.UTC().Format(time.RFC3339))
		}
	}
	return b.String()
}
