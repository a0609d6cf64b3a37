package create

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/source"
)

var (
	errHidden   = errors.New("the backup's principal may no longer describe the topic; restore its ACL, or leave the topic out with --exclude")
	errUnlisted = errors.New("a broker has the topic, but the list of all topics lacks it")
)

// findUnlisted handles the topics of this backup and of its baselines that md lacks. Brokers omit both deleted and hidden topics from
// a listing, but a request by name tells them apart. A hidden topic keeps its earlier objects, so each backup reports it again.
func (r *run) findUnlisted(ctx context.Context, md *source.Metadata) error {
	ids, unlisted := map[string]bool{}, map[string]*archive.Topic{}
	for _, t := range md.Topics {
		ids[t.ID.String()] = true
	}
	for i, baseline := range r.writer.Baselines {
		for _, old := range baseline.Topics {
			isNew := md.Topics[old.Name] == nil && unlisted[old.Name] == nil
			if isNew && r.selects(old.Name) && !excludedByAny(r.writer.Baselines[:i], old.Name) {
				unlisted[old.Name] = old
			}
		}
	}
	for name, t := range r.topics {
		if md.Topics[name] == nil {
			unlisted[name] = &t.Topic
		}
	}
	return r.resolveUnlisted(ctx, unlisted, ids)
}

// excludedByAny reports whether one of the backups was taken with --exclude for a topic. That is how an operator gives up a topic
// that was deleted together with its ACL.
func excludedByAny(list []*archive.Manifest, name string) bool {
	return slices.ContainsFunc(list, func(m *archive.Manifest) bool { return m.Scope != nil && m.Scope.Excludes(name) })
}

// dropDeleted removes the topics that were deleted after the cut, and before they were copied.
func (r *run) dropDeleted(ctx context.Context) error {
	unlisted := map[string]*archive.Topic{}
	for name, t := range r.topics {
		if slices.ContainsFunc(t.partitions, func(p *partition) bool { return errors.Is(p.err, errDeleted) }) {
			unlisted[name] = &t.Topic
		}
	}
	return r.resolveUnlisted(ctx, unlisted, nil)
}

// resolveUnlisted removes or gives up each of the topics. ids has the IDs of those that are listed.
func (r *run) resolveUnlisted(ctx context.Context, unlisted map[string]*archive.Topic, ids map[string]bool) error {
	names := slices.Sorted(maps.Keys(unlisted))
	named, err := r.describe(ctx, unlisted)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range names {
		switch err := named[name].Err; {
		case isDeleted(unlisted[name], named[name]) || ids[unlisted[name].ID]: // an undelete can change the name
			if r.topics[name] != nil {
				r.notes = append(r.notes, "topic "+name+" was deleted during the backup")
			}
			delete(r.topics, name)
		case errors.Is(err, source.ErrDenied):
			r.keepUnreadLocked(unlisted[name], errHidden)
		default:
			r.keepUnreadLocked(unlisted[name], cmp.Or(err, errUnlisted))
		}
	}
	return nil
}

func isDeleted(old *archive.Topic, now *source.Topic) bool {
	return errors.Is(now.Err, source.ErrUnknownTopic) || now.Err == nil && now.ID != old.UUID()
}

// describe requests topics by name that a listing has lacked. It gives a lagging broker the time to learn of their deletion.
func (r *run) describe(ctx context.Context, unlisted map[string]*archive.Topic) (topics map[string]*source.Topic, _ error) {
	if len(unlisted) == 0 {
		return nil, nil
	}
	err := r.retry(ctx, func() error {
		md, err := r.Cluster.Metadata(ctx, slices.Sorted(maps.Keys(unlisted)))
		if err != nil {
			return err
		}
		topics = md.Topics
		for name, t := range topics {
			if !isDeleted(unlisted[name], t) && !errors.Is(t.Err, source.ErrDenied) {
				return errUnlisted
			}
		}
		return nil
	})
	if err != nil && !errors.Is(err, errUnlisted) {
		return nil, fmt.Errorf("cannot read the cluster's metadata: %w", err)
	}
	return topics, nil
}

// keepUnreadLocked gives up all partitions of a topic, which keeps the objects that it has so far.
func (r *run) keepUnreadLocked(old *archive.Topic, reason error) {
	t := r.topics[old.Name]
	if t == nil {
		t = &topicCopy{Topic: *old}
		t.Partitions, r.topics[old.Name] = nil, t
		for i, was := range old.Partitions {
			p := r.newPartition(t, int32(i))
			p.log.Replicas, t.partitions = was.Replicas, append(t.partitions, p)
		}
	}
	for _, p := range t.partitions {
		p.err = reason
	}
}
