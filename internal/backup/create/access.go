package create

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/metadata/accessstate"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/source"
)

func (r *run) addGap(what string, reason error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.gaps = append(r.gaps, newGap(archive.SettingsUnread, "", what, reason))
}

func (r *run) addNote(note string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Contains(r.notes, note) {
		r.notes = append(r.notes, note)
	}
}

// readACLs returns the values of archive.Manifest.ACLs and Authorizer. It also records the names of the SCRAM users, whose
// credentials no client can read.
func (r *run) readACLs(ctx context.Context) (list []archive.ACL, settings *acl.Settings) {
	if r.SkipACLs {
		r.addNote(archive.SkippedACLs)
		if r.Cluster.LacksAuthorizer(ctx, source.AnyBroker) {
			settings = r.readSettings(ctx, false)
		}
		return nil, settings
	}
	var bindings []acl.Binding
	err := r.retry(ctx, func() (err error) {
		bindings, err = r.Cluster.ACLs(ctx)
		return err
	})
	if err != nil && !errors.Is(err, source.ErrNoAuthorizer) {
		r.addGap(archive.UnreadACLs, err)
		return nil, nil
	}
	settings = r.readSettings(ctx, err == nil)
	slices.SortFunc(bindings, acl.Binding.Compare)
	for _, b := range bindings {
		list = append(list, archive.ACL{
			ResourceType: int8(b.Type), ResourceName: b.Name, PatternType: int8(b.Kind),
			Principal: string(b.Principal), Host: b.Host, Operation: int8(b.Operation), Permission: int8(b.Permission),
		})
	}
	users, _ := r.Cluster.ScramUsers(ctx) // the manual says that no backup has credentials
	if len(users) > 0 {
		r.addNote(archive.NoPasswords + "; after restoring a cluster, create the SCRAM users again: " + abbreviate(slices.Sorted(maps.Keys(users))))
	}
	return list, settings
}

// readGuards returns the value of archive.Manifest.Guards.
func (r *run) readGuards(ctx context.Context) (guards accessstate.Guards) {
	if r.historyID == "" { // only gregor has them
		return guards
	}
	err := r.retry(ctx, func() (err error) {
		guards, err = r.Cluster.Guards(ctx)
		return err
	})
	if err != nil && !isFinal(err) { // readACLs needs the same right, and reports a denial
		r.addGap("the removed users and the listeners' keys", err)
	}
	return guards
}

func (r *run) readTopicPolicy(ctx context.Context) (policy map[string]string) {
	err := r.retry(ctx, func() (err error) {
		policy, err = r.Cluster.TopicPolicy(ctx)
		return err
	})
	if err != nil && !isFinal(err) {
		r.addGap("the topic policy", err)
	}
	return policy
}

func (r *run) readSettings(ctx context.Context, hasAuthorizer bool) *acl.Settings {
	settings, _, _ := r.Cluster.AccessSettings(ctx, hasAuthorizer) // after an error, a restore compares with the defaults
	return &settings
}

func (r *run) readQuotas(ctx context.Context) (list []archive.Quota) {
	if r.SkipQuotas {
		r.addNote(archive.SkippedQuotas)
		return nil
	}
	err := r.retry(ctx, func() error {
		quotas, err := r.Cluster.Quotas(ctx)
		for _, q := range quotas {
			copied := archive.Quota{Entity: map[string]*string{}, Limits: map[string]float64{}}
			for _, part := range q.Entity {
				copied.Entity[part.EntityType] = part.EntityName
			}
			for key, limit := range q.Limits {
				if !math.IsNaN(limit) && !math.IsInf(limit, 0) { // these limit nothing, and JSON cannot hold them
					copied.Limits[key] = limit
				}
			}
			list = append(list, copied)
		}
		return err
	})
	if err != nil {
		r.addGap("the quotas", err)
	}
	return list
}
