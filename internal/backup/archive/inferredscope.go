package archive

import (
	"maps"
	"slices"
	"strings"
)

// DeletedSince begins the note about the topics that were deleted since the previous backup. Backups store it, so it must not change.
const DeletedSince = "topics of backup "

// inferCoverage is coverageOf for a manifest that an earlier release has written. before is the backup that it follows, or nil if
// that is gone.
func inferCoverage(m *Manifest, before *coverage) *coverage {
	m.inferScope(before)
	c := coverageOf(m)
	c.inferredFrom = m.ID
	if before != nil && before.inferredFrom != "" {
		c.inferredFrom = before.inferredFrom
	}
	return c
}

// isProvenFor reports whether a prune may rely on e's scope when it deletes an earlier backup. An inferred scope is proven only
// for the backups from which it is inferred. A narrower one deletes nothing, because its predecessors are the only evidence of it.
func (e *Entry) isProvenFor(earlier *Entry) bool {
	switch {
	case e.coverage == nil || e.coverage.inferredFrom == "":
		return true
	case e.Series.Scope != WholeCluster:
		return false
	case earlier.coverage == nil || earlier.coverage.inferredFrom == e.coverage.inferredFrom:
		return true
	}
	for name := range earlier.coverage.topics {
		if _, has := e.coverage.topics[name]; !has {
			return false
		}
	}
	return true
}

// inferScope sets m.Scope. Without evidence of a narrower scope, the backup counts as one of the whole cluster.
func (m *Manifest) inferScope(before *coverage) {
	m.Scope = new(Scope)
	for part, note := range map[Part]string{ACLs: NoACLs, Quotas: NoQuotas} {
		if m.hasNote(note + ", because it was taken with --skip") {
			m.Scope.Skip = append(m.Scope.Skip, part)
		}
	}
	if before == nil {
		return
	}
	hadGroups := slices.Contains(before.parts, Groups) || slices.Contains(before.scope.Skip, Groups)
	// A backup that reads groups also records the positions of __consumer_offsets, if it can see that topic.
	if hadGroups && len(m.InternalPartitions) > 0 && len(m.Groups) == 0 && len(m.GroupLogs) == 0 {
		m.Scope.Skip = append(m.Scope.Skip, Groups)
	}
	m.Omitted = m.vanishedSilently(before)
	omittedBefore := slices.Collect(maps.Keys(before.omitted))
	isWider := slices.ContainsFunc(omittedBefore, func(name string) bool { return m.Topic(name) != nil })
	if !isWider {
		m.Omitted = append(m.Omitted, omittedBefore...)
	}
	m.Scope.Exclude = m.Omitted // a topic's name has no wildcard
}

// vanishedSilently returns the topics of the previous backup that m lacks without saying so. Every release reports a selected topic
// that is deleted or lost, so these were not selected.
func (m *Manifest) vanishedSilently(before *coverage) (names []string) {
	reportsLoss := slices.ContainsFunc(m.Gaps, func(g Gap) bool { return g.Code == LostByCluster && g.Topic == "" })
	if reportsLoss || m.hasNote(DeletedSince) {
		return nil
	}
	same, gaps := m.Index(), m.GapSet()
	for name, t := range before.topics {
		isUnread := gaps[Missing{Code: TopicUnread, Topic: name}]
		if same(&Topic{Name: name, ID: t.id}) == nil && m.Topic(name) == nil && !isUnread {
			names = append(names, name)
		}
	}
	return names
}

func (m *Manifest) hasNote(prefix string) bool {
	return slices.ContainsFunc(m.Notes, func(note string) bool { return strings.HasPrefix(note, prefix) })
}
