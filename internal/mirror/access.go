package mirror

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/mirror/access"
	"github.com/gregor-kafka/gregor/internal/mirror/source"
	"github.com/gregor-kafka/gregor/internal/problem"
)

// accessInterval is how often ACLs and quotas are copied.
const accessInterval = 30 * time.Second

func (m *Manager) accessOptions(name string, cluster *source.Cluster) access.Options {
	image := func() *metadata.Image {
		img, _, _ := m.current()
		return img
	}
	return access.Options{Name: name, Source: cluster, Image: image, Authorizer: m.o.Authorizer, Change: m.commit, Logger: m.o.Logger.With("mirror", name)}
}

func (l *link) syncAccessIfCoordinator() {
	if l.coordinates(l.view.Load()) {
		l.access.Sync(l.ctx)
	}
}

// syncAccessForPromotion copies the ACLs and quotas once more.
func (l *link) syncAccessForPromotion(ctx context.Context, p *mirroring.Promotion) {
	ctx, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()
	s := l.access.Sync(ctx)
	p.Obstacles, p.Warnings = append(p.Obstacles, s.Problems...), append(p.Warnings, s.Notices...)
}

// accessProblems passes the problems with ACLs and quotas to add. Only the mirror's coordinator has any.
func (l *link) accessProblems(add func(problem.Problem)) {
	if !l.coordinates(l.view.Load()) {
		return
	}
	s := l.access.Status()
	for _, cause := range s.Notices {
		add(problem.MirrorAccessSkipped.New(cause, "see "+manual))
	}
	for _, cause := range s.Problems {
		p := problem.MirrorAccessFailing.New(cause, "the earlier copies stay in effect; check the source and the mirror's rights ("+manual+")")
		if !s.Repeated {
			p = p.AsNotice()
		}
		add(p)
	}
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
