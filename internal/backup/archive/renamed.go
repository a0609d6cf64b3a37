package archive

import (
	"context"
	"slices"
)

// unifyNames gives each topic that was undeleted under another name one name in both backups. No backup shows when that happened,
// so it always warns. The topic gets its former name, unless that name is not selected or another topic needs it.
func (r *Repository) unifyNames(ctx context.Context, s *Snapshot, v interval, want Selection) error {
	inLater, inEarlier := s.Index(), v.earlier.Index()
	laterNames, earlierNames := map[string]string{}, map[string]string{}
	for _, old := range v.earlier.Topics {
		now := inLater(old)
		if now == nil || now.Name == old.Name {
			continue
		}
		// successor has the former name in the later backup, and predecessor has the new name in the earlier one.
		successor, predecessor := s.Topic(old.Name), v.earlier.Topic(now.Name)
		wantsFormer, wantsNew := want.selects(old.Name, old.ID), want.selects(now.Name, now.ID)
		wantsSuccessor := successor != nil && want.selects(successor.Name, successor.ID)
		taken := successor != nil && inEarlier(successor) != nil
		if wantsFormer && wantsSuccessor && !taken {
			var err error
			if taken, err = r.topicWasWritten(ctx, v, successor); err != nil {
				return err
			}
		}
		if wantsFormer && !taken {
			laterNames[now.Name] = old.Name
			s.warnf("topic %s is restored under this name, although it was renamed to %s before backup %s", old.Name, now.Name, s.ID)
			if successor != nil {
				laterNames[successor.Name] = ""
			}
			if wantsSuccessor {
				s.warnf("a later topic with the name %s is left out; backup %s has it", old.Name, s.ID)
			}
			continue
		}
		earlierNames[old.Name] = now.Name
		if wantsFormer || wantsNew {
			s.warnf("the topic that was named %s in backup %s has the name %s in this restore, as in backup %s", old.Name, v.earlier.ID, now.Name, s.ID)
		}
		if predecessor != nil && inLater(predecessor) == nil {
			earlierNames[predecessor.Name] = ""
			if want.selects(predecessor.Name, predecessor.ID) {
				s.warnf("an earlier topic with the name %s is left out; backup %s has it", now.Name, v.earlier.ID)
			}
		}
	}
	s.rename(laterNames)
	v.earlier.rename(earlierNames)
	return nil
}

// rename changes the names of topics, also in the offsets of groups and in the gaps. It removes the topics whose new name is empty.
func (m *Manifest) rename(names map[string]string) {
	m.Topics = renameEach(m.Topics, names, func(t **Topic) *string { return &(*t).Name })
	slices.SortFunc(m.Topics, compareTopics)
	m.Gaps = renameEach(m.Gaps, names, func(g *Gap) *string { return &g.Topic })
	for i := range m.Groups {
		m.Groups[i].Offsets = renameEach(m.Groups[i].Offsets, names, func(o *Offset) *string { return &o.Topic })
	}
}

func renameEach[T any](list []T, names map[string]string, nameOf func(*T) *string) (kept []T) {
	for _, item := range list {
		name, changes := names[*nameOf(&item)]
		if changes && name == "" {
			continue
		}
		if changes {
			*nameOf(&item) = name
		}
		kept = append(kept, item)
	}
	return kept
}
