package create

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/security/visibility"
	"github.com/gregor-kafka/gregor/internal/source"
)

// This file records what the backup has left out, and what ACLs may have hidden from it. The cluster does not reveal hidden names.

var (
	errHiddenTopics = errors.New("the backup's principal may not describe all selected topics; grant it the permissions on them, or name the wanted ones with --topics")
	errHiddenGroups = errors.New("the backup's principal may not list all groups; grant it Describe on the cluster, or use --skip groups")
)

// addUnselected names the topics that are outside the scope, so that a later reader can tell them from deleted ones.
func (r *run) addUnselected(m *archive.Manifest) {
	for _, name := range slices.Sorted(maps.Keys(r.latest().Topics)) {
		if isData(name) && !r.selects(name) {
			m.Omitted = append(m.Omitted, name)
		}
	}
}

// checkHidden adds a gap unless it can rule out that ACLs hide selected topics or groups.
func (r *run) checkHidden(ctx context.Context, m *archive.Manifest) {
	m.Hidden = r.persists(ctx, r.Cluster.HidesTopics)
	if m.Hidden && r.mayHideSelected(ctx) {
		m.Gaps = append(m.Gaps, newGap(archive.TopicUnread, "", "any hidden topics", errHiddenTopics))
	}
	if !r.SkipGroups && r.persists(ctx, r.Cluster.HidesGroups) {
		m.Gaps = append(m.Gaps, newGap(archive.GroupsUnread, "", "any hidden groups", errHiddenGroups))
	}
}

// persists reports whether hides is true on several attempts. It is also true after a failed request, and the restart of a broker
// must not make a backup partial.
func (r *run) persists(ctx context.Context, hides func(context.Context) bool) bool {
	const attemptsMax = 5
	attempts, hidden := 0, true
	r.retry(ctx, func() error {
		attempts, hidden = attempts+1, hides(ctx)
		if hidden && attempts < attemptsMax {
			return errHiddenTopics
		}
		return nil
	})
	return hidden
}

// mayHideSelected reports whether a hidden topic could be within the scope. It requests selected names that stand for all others,
// because they match the same ACLs.
func (r *run) mayHideSelected(ctx context.Context) bool {
	patterns := slices.DeleteFunc(slices.Clone(r.Topics), func(pattern string) bool { return !strings.ContainsAny(pattern, `*?[\`) })
	switch {
	case len(r.Topics) > 0 && len(patterns) == 0: // checkPatterns has found each
		return false
	case len(r.Topics) == 0 && len(r.Exclude) == 0:
		return true
	}
	ofACLs, listed := r.Cluster.TopicProbes(ctx)
	if !listed && r.selects(visibility.ProbeName) { // any ACL could deny a selected topic
		return true
	}
	names := slices.Clone(ofACLs)
	for _, pattern := range patterns {
		example := strings.NewReplacer("*", visibility.ProbeName, "?", "x").Replace(pattern)
		if strings.ContainsAny(example, `[\`) {
			return true
		}
		names = append(names, example)
		for _, name := range ofACLs {
			if prefix, isPrefix := strings.CutSuffix(name, visibility.ProbeName); isPrefix {
				names = append(names, prefix+example)
			}
		}
	}
	// "*" is the name in an ACL for all topics, for which ProbeName stands.
	names = slices.DeleteFunc(names, func(name string) bool { return name == "*" || !r.selects(name) })
	slices.Sort(names)
	return len(names) > 0 && r.deniesAny(ctx, slices.Compact(names))
}

// deniesAny reports whether the principal may not describe one of the names, or the cluster does not say.
func (r *run) deniesAny(ctx context.Context, names []string) bool {
	var md *source.Metadata
	err := r.retry(ctx, func() (err error) {
		md, err = r.Cluster.Metadata(ctx, names)
		return err
	})
	return err != nil || slices.ContainsFunc(names, func(name string) bool { return errors.Is(md.Topics[name].Err, source.ErrDenied) })
}
