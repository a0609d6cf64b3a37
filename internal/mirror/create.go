package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/source"
)

// planTimeout limits each check of a plan.
const planTimeout = 12 * time.Second

// create plans a new mirror or a change of an existing one, and carries that out if the command says so.
func (m *Manager) create(ctx context.Context, c command, existing *link, resp *mirroring.Response) error {
	if c.Definition == nil || c.Definition.Backup != "" {
		return errors.New("the request has no definition of the mirror's source")
	}
	change := mirrorstate.Change{Mirror: c.Name, Created: m.o.Now().UnixMilli(), ValidateOnly: true}
	if existing == nil {
		c.Definition.DelayMs = new(c.Definition.Delay().Milliseconds())
		change.Create = &mirrorstate.Mirror{Definition: *c.Definition, Created: change.Created}
	} else {
		c.Definition.DelayMs = cmp.Or(c.Definition.DelayMs, existing.view.Load().DelayMs)
		change.Alter, change.Created = c.Definition, existing.view.Load().Created
	}
	if err := source.Check(m.sourceOptions(c.Name, c.Definition)); err != nil { // before a secret reaches another node
		return fmt.Errorf("broker %d: %w", m.o.NodeID, err)
	}
	if _, err := m.commit(ctx, change); err != nil {
		return err
	}
	plan, err := m.plan(ctx, c, existing)
	if plan != nil {
		plan.DelayMs = c.Definition.DelayMs
	}
	resp.Plan = plan
	if err != nil || !c.Execute {
		return err
	}
	if len(plan.Problems) > 0 {
		return fmt.Errorf("nothing was changed, because the plan has %d problems; the first: %s", len(plan.Problems), plan.Problems[0])
	}
	change.ValidateOnly = false
	if existing == nil {
		change.Create.SourceClusterID = plan.SourceClusterID
	}
	if _, err := m.commit(ctx, change); err != nil {
		return err
	}
	m.o.Logger.Info("stored a mirror", "mirror", c.Name, "source", strings.Join(c.Definition.Bootstrap, ","), "topics", c.Definition.Topics)
	m.createTopics(ctx, c, plan)
	return nil
}

// createTopics runs the first discovery of a mirror, and adds what fails to the plan.
func (m *Manager) createTopics(ctx context.Context, c command, plan *mirroring.Plan) {
	_, links, _ := m.current()
	l := links[c.Name]
	if l == nil || l.view.Load().Closed || l.view.Load().Paused && !c.Definition.Failback {
		return
	}
	d := l.discover(ctx, discoverOptions{allConfigs: true, adopt: c.Definition.Failback})
	if d.err != nil {
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("the mirror is stored, but its topics are not up to date: %v", d.err))
	}
	for _, name := range slices.Sorted(maps.Keys(d.skipped)) {
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("topic %.249q is not copied yet: %s", name, d.skipped[name]))
	}
	m.awaitBrokers(ctx, c.Name)
}

// checkSource checks that this broker can load a mirror's settings, and reach all brokers of its source.
func (m *Manager) checkSource(ctx context.Context, name string, d *mirroring.Definition) error {
	if d == nil {
		return errors.New("the request has no definition of the mirror")
	}
	o := m.sourceOptions(name, d)
	if err := source.Check(o); err != nil {
		return err
	}
	cluster := source.New(o)
	defer cluster.Close()
	ctx, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()
	md, err := cluster.Metadata(ctx, []string{})
	if err != nil {
		return fmt.Errorf("cannot reach the source: %w", err)
	}
	brokers := slices.Sorted(maps.Keys(md.Brokers))
	errs := make([]error, len(brokers))
	m.pool.Each(len(brokers), func(i int) {
		if err := cluster.Ping(ctx, brokers[i]); err != nil {
			errs[i] = fmt.Errorf("cannot reach broker %d of the source at its advertised address %.300q: %w", brokers[i], md.Brokers[brokers[i]], err)
		}
	})
	if d.Failback {
		errs = append(errs, m.checkFailback(ctx, cluster, name, d))
	}
	return errors.Join(errs...)
}
