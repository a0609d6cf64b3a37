package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// One in featureSeeds seeds uses each optional feature, so that each pair of them meets in some seeds. With Options.Features, one
// in two does.
const featureSeeds = 4

// A featurePlan lists the optional features of a seed, apart from tiered storage and self-repair. All seeds with such a plan
// have compaction, transactions and a share group.
type featurePlan struct {
	backups  bool // backups.go, processor.go
	mirror   bool // standby.go
	undelete bool // undelete.go
	registry bool // registry.go
	secured  bool // security.go
}

// drawFeaturePlan has a random stream of its own, so that it does not change the seeds without these features.
func drawFeaturePlan(seed uint64, o Options, grows bool) featurePlan {
	if o.Focused || o.Status || o.Races {
		return featurePlan{}
	}
	rng, oneIn := rand.New(rand.NewPCG(seed, 2)), featureSeeds
	if o.Features {
		oneIn = 2
	}
	uses := func() bool { return rng.IntN(oneIn) == 0 }
	return featurePlan{backups: uses(), mirror: uses(), undelete: uses(), registry: uses(), secured: uses() && !grows}
}

// settings returns the part of a node's configuration that the plan decides.
func (p featurePlan) settings(host string) (list []string) {
	if p.undelete {
		list = append(list, fmt.Sprint("gregor.undelete.grace.ms=", gracePeriod.Milliseconds()))
	}
	if p.registry {
		list = append(list, registrySetting(host))
	}
	if p.secured {
		list = append(list, securitySettings...)
	}
	return list
}

// featurePairs names each pair of the optional features that the plan has.
func (p plan) featurePairs() (pairs []string) {
	var names []string
	for name, used := range map[string]bool{
		"backups": p.features.backups, "a mirror": p.features.mirror, "undeletes": p.features.undelete, "the registry": p.features.registry,
		"security": p.features.secured, "tiered storage": p.tier.enabled, "self-repair": p.repairs,
	} {
		if used {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for i, first := range names {
		for _, second := range names[i+1:] {
			pairs = append(pairs, fmt.Sprintf("seeds with %s and %s", first, second))
		}
	}
	return pairs
}

// prepareFeatures sets up the features of the plan in a healthy cluster that has no clients yet.
func (s *simulation) prepareFeatures() bool {
	p := s.plan.features
	if p.registry && !(s.insist("registering the first schema", recoveryTimeout, s.registerSchema) && s.await("replication of the schemas", recoveryTimeout, s.healthy)) {
		return false
	}
	return (!p.backups || s.createWorkTopic()) && (!p.mirror || s.startMirror())
}

// startFeatureClients starts the clients of the plan's features. They stop when ctx ends.
func (s *simulation) startFeatureClients(ctx context.Context) {
	if s.plan.features.backups {
		s.startBackups(ctx)
		s.startClient(0, func(c *client) { c.runProcessor(ctx) })
	}
	if s.plan.features.registry {
		s.startClient(0, func(c *client) { c.registerSchemas(ctx, s) })
	}
	if s.plan.features.secured {
		s.startClient(0, func(c *client) { c.requestForbidden(ctx) })
	}
}

// auditFeatures checks the plan's features. The cluster must have settled, and all clients must have been told to stop.
func (s *simulation) auditFeatures() {
	if s.plan.features.backups || s.plan.features.mirror {
		s.outlastShareLocks()
	}
	if s.plan.features.registry {
		s.auditRegistry()
	}
	if s.plan.features.backups {
		s.auditBackups()
	}
	if s.plan.features.mirror {
		s.auditMirror()
	}
}

// addresses returns those of all nodes.
func (s *simulation) addresses() (list []string) {
	for _, n := range s.nodes {
		list = append(list, n.address())
	}
	return list
}

// withAdmin connects to a cluster as a command does. Any goroutine may call it.
func (s *simulation) withAdmin(ctx context.Context, addresses []string, do func(context.Context, *admin.Client) error) error {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	c, err := admin.Connect(ctx, admin.Brokers{Addresses: addresses, Dial: s.clients.Dial})
	if err != nil {
		return err
	}
	defer c.Close()
	return do(ctx, c)
}
