package mirror

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/mirror/access"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

func (m *Manager) accessOptions(name string, cluster *source.Cluster) access.Options {
	image := func() *metadata.Image {
		img, _, _ := m.current()
		return img
	}
	return access.Options{
		Name: name, NodeID: m.o.NodeID, Source: cluster, Image: image, Authorizer: m.o.Authorizer,
		Change: m.commit, Logger: m.o.Logger.With("mirror", name),
	}
}

func (l *link) syncAccessIfCoordinator() {
	if l.coordinates(l.view.Load()) {
		l.access.Sync(l.ctx)
	}
}

func (l *link) surveyAccessIfCoordinator() {
	if l.coordinates(l.view.Load()) {
		l.access.Survey(l.ctx)
	}
}

// admission returns a function that says why a new topic gets no copy, or "". A topic gets one only after ACLs that are
// newer than the topic have been copied and compared, as far as the mirror does that.
func (l *link) admission(ctx context.Context, v *mirrorView) func(name string) string {
	if v.ACLs {
		if err := l.access.SyncACLs(ctx); err != nil {
			return func(string) string {
				return fmt.Sprintf("it waits for the source's ACLs, which cannot be copied: %v", err)
			}
		}
	}
	var readers *access.Readers
	var err error
	if v.guardsReaders() {
		readers, err = l.compareReaders(ctx, 0)
	}
	return func(name string) string {
		if err != nil {
			return err.Error()
		}
		if w := readers.Widening(name); w != nil {
			return w.Cause() + "; " + v.widerRemedy(w)
		}
		return ""
	}
}

// commitAdmitted commits a change of topics. It rejects the new topics that are not admitted, and still updates the others.
func (l *link) commitAdmitted(ctx context.Context, c mirrorstate.Change) (mirrorstate.Result, error) {
	v := l.view.Load()
	isNew := func(t mirrorstate.SourceTopic) bool {
		local := v.byName[t.Name]
		return local == nil || !local.state.ReadOnly() || !local.state.OwnID && local.ID != t.ID
	}
	if !slices.ContainsFunc(c.Sync, isNew) {
		return l.m.commit(ctx, c)
	}
	obstacle, rejected := l.admission(ctx, v), map[int]string{}
	var admitted []mirrorstate.SourceTopic
	var indexes []int // of the admitted topics
	for i, t := range c.Sync {
		if isNew(t) && obstacle(t.Name) != "" {
			rejected[i] = obstacle(t.Name)
		} else {
			admitted, indexes = append(admitted, t), append(indexes, i)
		}
	}
	if len(indexes) == 0 {
		return mirrorstate.Result{Rejected: rejected}, nil
	}
	c.Sync = admitted
	result, err := l.m.commit(ctx, c)
	for n, i := range indexes {
		if reason, ok := result.Rejected[n]; ok {
			rejected[i] = reason
		}
	}
	result.Rejected = rejected
	return result, err
}

// afterACLs returns a connection that copies the ACLs before it returns the first response after an interruption.
func (l *link) afterACLs(leader replica.Leader) replica.Leader {
	if !l.view.Load().ACLs {
		return leader
	}
	return &aclLeader{Leader: leader, link: l}
}

type aclLeader struct {
	replica.Leader
	link    *link
	fetched time.Time // zero after an error
	pauses  int64     // of the link at that time
}

// Fetch implements replica.Leader.
func (a *aclLeader) Fetch(ctx context.Context, q *replica.LeaderFetch) (*replica.LeaderResponse, error) {
	resp, err := a.Leader.Fetch(ctx, q)
	pauses := a.link.pauses.Load()
	if err == nil && (time.Since(a.fetched) > pollInterval || pauses != a.pauses) {
		err = a.link.awaitACLs(ctx)
	}
	if err != nil {
		a.fetched = time.Time{}
		return nil, err
	}
	a.fetched, a.pauses = time.Now(), pauses
	return resp, nil
}

// aclWaitMax is how long the records of existing copies wait for ACLs. They are then copied under the earlier ACLs, as far
// as those give them no more readers, because a standby that stops would lose them.
const aclWaitMax = 20 * time.Second

// awaitACLs copies the ACLs, or gives up. It then tries only once in each call until it succeeds. It fails only if ctx ends.
func (l *link) awaitACLs(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, aclWaitMax)
	defer cancel()
	err := l.access.SyncACLs(limited)
	for err != nil && !l.aclsOverdue.Load() && backoff.Sleep(limited, time.Second) == nil {
		err = l.access.SyncACLs(limited)
	}
	if ctx.Err() == nil && !l.aclsOverdue.Swap(err != nil) && err != nil {
		l.logger.Warn("cannot copy ACLs; existing copies continue under the earlier ACLs", "err", err)
	}
	return ctx.Err()
}

// syncAccessForPromotion copies the ACLs and quotas once more.
func (l *link) syncAccessForPromotion(ctx context.Context, p *mirroring.Promotion) {
	ctx, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()
	p.Obstacles = append(p.Obstacles, l.access.Sync(ctx).Problems...)
}

func (p *planner) checkAccess(ctx context.Context) {
	s := access.Check(ctx, p.m.accessOptions(p.c.Name, p.cluster), p.c.Definition)
	for _, text := range s.Problems {
		p.problem("%s", text)
	}
	for _, text := range s.Notices {
		p.warn("%s", text)
	}
}
