package create

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file reports what a backup lacks although none of its reads has failed.

// addSurprises names changes since the previous backup that are more often mistakes than intended.
func (r *run) addSurprises(m *archive.Manifest) {
	previous := r.previous()
	lostAllACLs := len(previous.ACLs) > 0 && len(m.ACLs) == 0
	if lostAllACLs && !r.SkipACLs {
		note := fmt.Sprintf(archive.NoACLs+", but backup %s has %d", previous.ID, len(previous.ACLs))
		m.Notes = append(m.Notes, note)
	}
}

// findRestoring returns, for each topic that gregor backup restore --topics has not completed, the reason why it lacks
// records. It adds a note if it cannot tell.
func (r *run) findRestoring(ctx context.Context, names []string) map[string]error {
	if len(names) == 0 {
		return nil
	}
	request := func(action mirroring.Action) (resp *mirroring.Response, _ error) {
		err := r.retry(ctx, func() (err error) {
			resp, err = r.Cluster.Mirrors(ctx, mirroring.Request{Action: action})
			if resp != nil && resp.Error != "" {
				return errors.New(resp.Error)
			}
			return err
		})
		return cmp.Or(resp, new(mirroring.Response)), err // Kafka has no mirrors
	}
	readOnly, err := request(mirroring.Copies)
	listed := new(mirroring.Response)
	if err == nil && slices.ContainsFunc(names, func(name string) bool { return readOnly.Copies[name] != "" }) {
		listed, err = request(mirroring.List)
	}
	if err != nil {
		r.addNote("cannot check for topics whose restore is not complete: " + reasonOf(err))
		return nil
	}
	reasons := map[string]error{}
	for _, m := range listed.Mirrors {
		for _, name := range names {
			if readOnly.Copies[name] == m.Name && m.Definition.Backup != "" {
				reasons[name] = fmt.Errorf("its restore from backup %.100q is not complete; "+
					"see gregor mirror describe %s", m.Definition.Backup, m.Name)
			}
		}
	}
	return reasons
}

// addOmissions names what a restore will lack although it affects the restored records.
func (r *run) addOmissions(m *archive.Manifest) {
	if r.latest().Topics[topic.Schemas] != nil && m.Topic(topic.Schemas) == nil {
		m.Notes = append(m.Notes, archive.NoSchemas)
	}
	if slices.ContainsFunc(m.Groups, func(g archive.Group) bool { return g.Share }) {
		m.Notes = append(m.Notes, archive.NoGroupConfigs)
	}
}

// addRescueProblems adds what a read-only broker lacks. It serves missing partitions of the coordinators as empty ones.
func (r *run) addRescueProblems(ctx context.Context, m *archive.Manifest) {
	if !r.latest().IsRescue() {
		return
	}
	list, err := r.Cluster.Problems(ctx, source.ReadOnlyBroker)
	if err != nil {
		m.Gaps = append(m.Gaps, newGap(archive.Incomplete, "", "the read-only broker's list of missing data", err))
	}
	r.addProblems(m, list)
}

// addProblems adds the problems of a read-only broker as gaps or notes.
func (r *run) addProblems(m *archive.Manifest, list []problem.Problem) {
	addGap := func(missing archive.Missing, what string, p problem.Problem) {
		m.Gaps = append(m.Gaps, archive.Gap{Missing: missing, What: what, Reason: p.Cause})
	}
	lacksGroups := false
	for _, p := range list {
		addMissingOffsets(m, p.Gaps)
		costsGroups := len(p.GroupLosses) > 0 && !r.SkipGroups
		switch {
		case costsGroups && !lacksGroups:
			addGap(archive.Missing{Code: archive.GroupsUnread}, "some groups", p)
			lacksGroups = true
		case p.Severity == problem.Notice:
		case p.Kind == problem.TieredStorage:
			addGap(archive.Missing{Code: archive.Incomplete}, "records in tiered storage", p)
		case len(p.Gaps) == 0: // otherwise addMissingOffsets has reported what concerns this backup
			m.Notes = append(m.Notes, "the read-only broker reports: "+p.Cause)
		}
	}
}

// addMissingOffsets adds the gaps that a read-only broker has in the topics of the backup. Reading them does not fail.
func addMissingOffsets(m *archive.Manifest, gaps []problem.Gap) {
	for _, g := range gaps {
		if m.Topic(g.Topic) == nil {
			continue
		}
		id := topic.Partition{Topic: g.Topic, Partition: g.Partition}
		m.Gaps = append(m.Gaps, archive.Gap{
			Missing: archive.Corrupt(id, g.First, g.Last),
			What:    corruptOffsets(id, [2]int64{g.First, g.Last}),
			Reason: "they are missing in the directories of the read-only broker; " +
				"transactions that overlap them may be incomplete",
		})
	}
}

// isPlaceholder reports whether an ID is not that of a node which a restore could create again.
func isPlaceholder(id int32) bool {
	return id < 0 || id == source.ReadOnlyBroker || id == source.UnknownBroker
}
