package restore

import (
	"context"
	"errors"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
)

// takesOver reports whether the restore changes the owner of the source.
func (o *Options) takesOver() bool { return o.Target == nil && !o.DryRun }

func (o *Options) takeover(replaces []backup.ID) owner.Takeover {
	t := owner.Takeover{By: o.generation, Force: o.Force, Waiting: o.Waiting}
	for _, id := range replaces {
		t.Replaces = append(t.Replaces, uuid.UUID(id))
	}
	return t
}

// checkStopped rejects the takeover of a tier whose owner is running.
func (o *Options) checkStopped(ctx context.Context) error {
	s := new(survey)
	if err := s.chooseBackup(ctx, o); err != nil {
		return err
	}
	err := owner.CheckStopped(ctx, o.Source.Storage, o.takeover(s.replaces))
	if errors.Is(err, owner.ErrRunning) {
		return fmt.Errorf("cannot take over %s: %w; stop that cluster, restore a copy with --to, or fence the cluster with --force", o.Source.Config.URL, err)
	}
	return err
}

// fence takes the source from its previous owner. It runs after everything that can reject the restore.
func (p *plan) fence(ctx context.Context) error {
	if err := p.o.out.prepare("", nil); err != nil {
		return err
	}
	t := p.o.takeover(p.survey.replaces)
	t.Force = true // checkStopped has waited already
	return owner.TakeOver(ctx, p.o.Source.Storage, t)
}
