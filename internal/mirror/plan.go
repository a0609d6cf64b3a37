package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/mirror/groups"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A planner examines a source for the commands that create and alter a mirror. It changes nothing.
type planner struct {
	m         *Manager
	c         command
	img       *metadata.Image
	selection mirroring.Selection
	cluster   *source.Cluster
	md        *source.Metadata
	topics    []*source.Topic // the selected ones that the source has described

	mu   sync.Mutex // guards the lists of plan; each check sets its own fields of the topics
	plan mirroring.Plan
}

func (m *Manager) plan(ctx context.Context, c command, existing *link) (*mirroring.Plan, error) {
	p := &planner{m: m, c: c, cluster: source.New(m.sourceOptions(c.Name, c.Definition))}
	defer p.cluster.Close()
	p.img, _, _ = m.current()
	p.selection, _ = c.Definition.Selection() // the controller has checked it
	first, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()
	md, err := p.cluster.Metadata(first, nil)
	switch {
	case err != nil:
		return nil, fmt.Errorf("broker %d cannot reach the source at %s: %w", m.o.NodeID, strings.Join(c.Definition.Bootstrap, ","), err)
	case isCluster(p.img, md):
		return nil, errors.New("the source is this cluster")
	case existing != nil && existing.view.Load().checkCluster(md) != nil:
		return nil, existing.view.Load().checkCluster(md)
	}
	p.md, p.plan.SourceClusterID, p.plan.SourceBrokers = md, md.ClusterID, len(md.Brokers)
	p.listTopics()
	p.listVendorTopics()
	p.listLeftOver()
	ctx, cancel = context.WithTimeout(ctx, planTimeout+statusTimeout)
	defer cancel()
	checks := []func(context.Context){p.checkBrokers, p.checkConfigsAndSizes, p.checkReads, p.checkCycle, p.countRecords, p.countGroups, p.checkAccess, p.checkReaders, p.checkHidden}
	m.pool.Each(len(checks), func(i int) { checks[i](ctx) })
	p.checkSpace()
	p.plan.Problems, p.plan.Warnings = distinct(p.plan.Problems), distinct(p.plan.Warnings)
	return &p.plan, nil
}

func (p *planner) checkHidden(ctx context.Context) {
	for _, warning := range hiddenWarnings(ctx, p.cluster) {
		p.warn("%s", warning)
	}
}

// hiddenWarnings says what the mirror may lack without any error. The source does not reveal names, so the selection cannot be applied.
func hiddenWarnings(ctx context.Context, from *source.Cluster) (list []string) {
	ctx, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()
	if from.HidesTopics(ctx) {
		list = append(list, "the source's ACLs may hide topics from the mirror's user; those are not copied")
	}
	if from.HidesGroups(ctx) {
		list = append(list, "the source's ACLs may hide groups from the mirror's user; their offsets are not copied")
	}
	return list
}

// isCluster reports whether md describes the cluster of img. The cluster ID is not enough, because images have a default one.
func isCluster(img *metadata.Image, md *source.Metadata) bool {
	return md.ClusterID == img.ClusterID && slices.ContainsFunc(img.Brokers(), func(b *metadata.Broker) bool {
		return slices.ContainsFunc(b.Endpoints, func(e metadata.BrokerEndpoint) bool {
			return md.Brokers[b.ID] == net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
		})
	})
}

func (p *planner) problem(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.plan.Problems = append(p.plan.Problems, fmt.Sprintf(format, args...))
}

func (p *planner) warn(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.plan.Warnings = append(p.plan.Warnings, fmt.Sprintf(format, args...))
}

func (p *planner) adopts(t *source.Topic) bool { return wouldAdopt(p.img, p.c.Name, t) }

// replaces reports whether the mirror would delete a local topic to make room for its copy.
func (p *planner) replaces(t *source.Topic) bool {
	local := p.img.Topic(t.Name)
	return mirrorstate.IsUnusedSchemas(p.img, local) && local.ID != t.ID
}

// listTopics lists the selected topics, and their conflicts with this cluster.
func (p *planner) listTopics() {
	adopted := 0
	for _, t := range selected(p.md, p.selection) {
		if t.Err != nil {
			p.problem("topic %.249q: %v", t.Name, t.Err)
			continue
		}
		err := errors.Join(topic.ValidateName(t.Name), mirrorstate.Conflict(p.img, p.c.Name, new(sourceTopic(t, nil)), p.c.Definition.Failback))
		if own := mirrorstate.TopicOf(p.img, p.img.Topic(t.Name)); err != nil && own != nil && own.Mirror == p.c.Name {
			p.warn("topic %.249q: %v", t.Name, err)
		} else if err != nil {
			p.problem("topic %.249q: %v", t.Name, err)
		} else if p.adopts(t) {
			adopted++
		} else if p.replaces(t) {
			p.warn("the local topic %s has no schemas, and is replaced by the copy; the schema registry is read-only until the promotion", t.Name)
		}
		p.topics = append(p.topics, t)
		p.plan.Topics = append(p.plan.Topics, mirroring.PlannedTopic{Name: t.Name, Partitions: len(t.Partitions), Existing: err == nil && p.img.Topic(t.Name) != nil && !p.replaces(t)})
	}
	if len(p.topics) == 0 {
		p.warn("no topic of the source matches %.200q; the source also omits the topics on which the mirror has no rights", p.c.Definition.Topics)
	}
	if adopted > 0 {
		p.warn("%d local topics become read-only; a partition that has records which the source lacks fails until gregor mirror recover sets them aside", adopted)
	}
	for _, name := range mirrorstate.Names(p.img) {
		other := mirrorstate.MirrorOf(p.img, name)
		if p.c.Definition.ACLs && name != p.c.Name && other.ACLs && !other.Closed && other.SourceClusterID == p.md.ClusterID {
			p.problem("mirror %s already copies all ACLs of a cluster with the ID %.100q; leave out --acls", name, p.md.ClusterID)
		}
	}
	if factor, brokers := int(p.c.Definition.ReplicationFactor), len(activeBrokers(p.img)); factor > brokers {
		p.problem("the replication factor is %d, but this cluster has %d running brokers", factor, brokers)
	}
}

// listVendorTopics warns about the topics that the patterns match, but that belong to the source's vendor.
func (p *planner) listVendorTopics() {
	omitted := slices.DeleteFunc(slices.Sorted(maps.Keys(p.md.Topics)), func(name string) bool {
		return !mirrorstate.Copyable(name) || !p.selection.Topic(name) || mirrorstate.Selects(p.selection, name) || p.img.Topic(name) != nil
	})
	if len(omitted) > 0 {
		p.warn("the vendor's own topics are not copied unless --topics names them: %.500s", strings.Join(omitted, ", "))
	}
}

// listLeftOver warns about the local topics that a failback selects, and that the source has deleted or never had.
func (p *planner) listLeftOver() {
	var names []string
	for t := range p.img.Topics() {
		if p.c.Definition.Failback && mirrorstate.Selects(p.selection, t.Name) && p.md.Topics[t.Name] == nil && !mirrorstate.TopicOf(p.img, t).ReadOnly() {
			names = append(names, t.Name)
		}
	}
	if len(names) > 0 {
		p.warn("local topics that the source lacks stay as they are, and accept writes: %s", someOf(distinct(names)))
	}
}

// checkBrokers has each broker try the source, and adds up their free space.
func (p *planner) checkBrokers(ctx context.Context) {
	free := new(int64)
	for _, a := range p.m.askAll(ctx, mirroring.Request{Action: mirroring.Create, Name: p.c.Name, Definition: p.c.Definition}, mirroring.Query{}) {
		if a.err != nil {
			p.problem("broker %d: %v", a.broker, a.err)
		}
		free = addKnown(free, a.FreeBytes)
	}
	p.plan.FreeBytes = free
}

func (p *planner) checkConfigsAndSizes(ctx context.Context) {
	configs, err := p.cluster.Configs(ctx, namesOf(p.topics))
	if err != nil {
		p.problem("cannot read the configs of the topics: %v", err)
		return
	}
	for i, t := range p.topics {
		c := configs[t.Name]
		if c.Err != nil {
			p.problem("topic %.249q: %v", t.Name, c.Err)
		}
		deferred := mirrorstate.HandoverOf(c.Values, c.Overrides).Deferred
		p.plan.Topics[i].SkippedConfigs = slices.DeleteFunc(slices.Sorted(slices.Values(c.Overrides)), func(key string) bool {
			_, isDeferred := deferred[key]
			return isDeferred || slices.Contains(mirrorstate.ConfigKeys(), key)
		})
	}
	p.countBytes(ctx, configs)
}

// checkReads fetches from one partition of each topic, because no other request shows the right to read.
func (p *planner) checkReads(ctx context.Context) {
	byLeader, names := map[int32][]replica.RequestedPartition{}, map[uuid.UUID]string{}
	for i, t := range p.topics {
		n := slices.IndexFunc(t.Partitions, func(p source.Partition) bool { return p.Leader >= 0 })
		if n < 0 {
			p.warn("topic %.249q has no leader at the source", t.Name)
			continue
		}
		id := t.ID
		if id.IsZero() {
			copy(id[:], strconv.Itoa(i))
		}
		names[id] = t.Name
		at := t.Partitions[n]
		byLeader[at.Leader] = append(byLeader[at.Leader], replica.RequestedPartition{TopicID: id, Index: int32(n), LeaderEpoch: at.Epoch})
	}
	leaders := slices.Collect(maps.Keys(byLeader))
	p.m.pool.Each(len(leaders), func(i int) {
		leader := p.cluster.Leader(leaders[i], func(id uuid.UUID) (string, bool) { return names[id], p.md.Topics[names[id]].ID != id })
		defer leader.Close()
		resp, err := leader.Fetch(ctx, &replica.LeaderFetch{MaxBytes: 1, PartitionMax: 1, SessionEpoch: replica.FinalEpoch, Partitions: byLeader[leaders[i]]})
		if err != nil {
			p.problem("cannot fetch from broker %d of the source: %v", leaders[i], err)
			return
		}
		for _, r := range resp.Partitions {
			if errors.Is(r.Err, source.ErrDenied) {
				p.problem("topic %.249q: %v", names[r.TopicID], r.Err)
			}
		}
	})
}

// checkCycle rejects a failback from topics that are still read-only copies, because then neither side would accept writes.
func (p *planner) checkCycle(ctx context.Context) {
	if !p.c.Definition.Failback || !slices.ContainsFunc(p.topics, p.adopts) {
		return
	}
	copies, err := p.cluster.Copies(ctx)
	if err != nil {
		p.problem("cannot check that the source has promoted its topics: %v", err)
	}
	for _, t := range p.topics {
		c, isCopy := copies[t.Name]
		if isCopy && p.adopts(t) {
			p.problem("topic %.249q is a read-only copy at the source, in its mirror %.80q; promote it there first", t.Name, c.Mirror)
		}
	}
}

func (p *planner) countRecords(ctx context.Context) {
	partitions := partitionsOf(p.topics)
	starts, ends := p.cluster.Offsets(ctx, p.md, partitions, source.Start), p.cluster.Offsets(ctx, p.md, partitions, source.HighWatermark)
	for i, t := range p.topics {
		records := new(int64)
		for n := 0; n < len(t.Partitions) && records != nil; n++ {
			id := topic.Partition{Topic: t.Name, Partition: int32(n)}
			*records += ends[id].Offset - starts[id].Offset
			if starts[id].Err != nil || ends[id].Err != nil {
				records = nil
			}
		}
		p.plan.Topics[i].Records = records
	}
}

func partitionsOf(topics []*source.Topic) (list []topic.Partition) {
	for _, t := range topics {
		for n := range t.Partitions {
			list = append(list, topic.Partition{Topic: t.Name, Partition: int32(n)})
		}
	}
	return list
}

func (p *planner) countGroups(ctx context.Context) {
	n, err := groups.Count(ctx, p.cluster, p.selection.Group)
	if err != nil {
		p.warn("cannot list the groups of the source: %v", err)
		return
	}
	p.plan.Groups = &n
}
