package sim

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	mirrorName     = "standby"
	catchUpTimeout = 90 * time.Second
)

// startMirror starts a second cluster, which mirrors all topics except those that the run recreates, and that of the processor.
func (s *simulation) startMirror() (ok bool) {
	if s.standby, ok = s.startStandalone("standby", vfs.NewMem()); !ok {
		return false
	}
	d := mirroring.Definition{Bootstrap: s.addresses(), Topics: ".*", Exclude: recreatedTopic + "|" + expiringTopic + "|" + workTopic}
	d.ACLs = s.plan.features.secured
	d.DelayMs = new((catchUpTimeout / 9).Milliseconds()) // the audit waits until the copy has followed all deletions
	return s.commandStandby("creating the mirror", func(ctx context.Context, c *admin.Client) error {
		plan, err := c.DefineMirror(ctx, mirroring.Create, mirrorName, d, true)
		if err == nil && !plan.Executed {
			err = fmt.Errorf("the plan has the problems %q", plan.Problems)
		}
		return err
	})
}

func (s *simulation) commandStandby(what string, do func(context.Context, *admin.Client) error) bool {
	return s.insist(what, catchUpTimeout, func(ctx context.Context) error { return s.withAdmin(ctx, s.standby.addresses, do) })
}

// auditMirror waits until the standby has the same contents as the cluster, and checks that it still has them after a promotion.
func (s *simulation) auditMirror() {
	compare := func(ctx context.Context) error {
		original, err := s.readContents(ctx, s.addresses())
		if err != nil {
			return err
		}
		copied, err := s.readContents(ctx, s.standby.addresses)
		if err != nil {
			return err
		}
		return errors.Join(original.difference(copied), s.checkCopy(ctx, s.standby, s.schemas.registered()))
	}
	defer s.standby.stop()
	s.commandStandby("the mirror's catching up", checkCaughtUp)
	s.insist("comparing the mirror", catchUpTimeout, compare)
	s.commandStandby("promoting the mirror", promote)
	s.insist("comparing the promoted mirror", serviceTimeout, compare)
}

// checkCaughtUp returns an error until the mirror has no lag.
func checkCaughtUp(ctx context.Context, c *admin.Client) error {
	m, err := c.DescribeMirror(ctx, mirrorName, "")
	if err != nil {
		return err
	}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			if p.State != mirroring.Mirroring || p.Lag.Records == nil || *p.Lag.Records > 0 {
				return fmt.Errorf("%s-%d is %s at offset %d of %d: %s", t.Name, p.Partition, p.State, p.LogEnd, p.SourceEnd, p.Reason)
			}
		}
	}
	return nil
}

func promote(ctx context.Context, c *admin.Client) error {
	p, err := c.Promote(ctx, mirroring.Promote, mirrorName, "", func(*admin.MirrorPromotion) {})
	if err == nil && !p.Done {
		err = fmt.Errorf("the promotion has the obstacles %q", p.Obstacles)
	}
	return err
}
