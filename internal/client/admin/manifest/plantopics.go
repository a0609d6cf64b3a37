package manifest

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// partitionsPerRequest limits the partitions that one request creates. Controllers accept 10,000.
const partitionsPerRequest = 2000

// A batch is the topics of the file that need the same operation, which one request can then carry out.
type batch[O any] struct {
	options O
	topics  []*topicSpec
}

func (b *batch[O]) names() (list []string) {
	for _, t := range b.topics {
		list = append(list, t.name)
	}
	return list
}

// batches keeps the order of the file.
type batches[O any] struct {
	list []*batch[O]
	byID map[string]*batch[O]
}

func (b *batches[O]) add(options O, t *topicSpec) {
	id := fmt.Sprintf("%#v", options)
	if b.byID == nil {
		b.byID = map[string]*batch[O]{}
	}
	if b.byID[id] == nil {
		b.byID[id] = &batch[O]{options: options}
		b.list = append(b.list, b.byID[id])
	}
	b.byID[id].topics = append(b.byID[id].topics, t)
}

func (p *planner) topics(ctx context.Context) error {
	outlines, err := p.client.OutlineAllTopics(ctx)
	if err != nil {
		return err
	}
	unlisted := map[string]admin.TopicOutline{}
	for _, t := range outlines {
		if isManaged(t.Name) {
			unlisted[t.Name] = t
		}
	}
	var existing []string
	for _, t := range p.manifest.topics {
		if _, ok := unlisted[t.name]; ok {
			existing = append(existing, t.name)
		}
	}
	overrides, err := p.client.TopicOverrides(ctx, existing...)
	if err != nil {
		return err
	}
	var creations batches[admin.CreateOptions]
	var changes batches[admin.AlterOptions]
	for i := range p.manifest.topics {
		t := &p.manifest.topics[i]
		outline, exists := unlisted[t.name]
		delete(unlisted, t.name)
		skip, err := p.skips(ctx, t.name, exists)
		if err != nil {
			return err
		}
		if skip {
			p.plan.Warnings = append(p.plan.Warnings, fmt.Sprintf("topic %s is internal, so its entry is ignored; use gregor topics alter to change it", t.name))
		} else if !exists {
			creations.add(admin.CreateOptions{Partitions: int32(cmp.Or(t.partitions, -1)), ReplicationFactor: int16(cmp.Or(t.replicas, -1)), Configs: t.configs}, t)
		} else if o := p.differences(t, outline, overrides[t.name]); o.Partitions+o.Replicas+len(o.Configs) > 0 {
			changes.add(o, t)
		}
	}
	for _, b := range creations.list {
		if err := p.create(ctx, b); err != nil {
			return err
		}
	}
	for _, b := range changes.list {
		if err := p.alter(ctx, b); err != nil {
			return err
		}
	}
	maps.DeleteFunc(unlisted, func(name string, _ admin.TopicOutline) bool { return !isPrunable(name) })
	return p.pruneTopics(ctx, unlisted)
}

// skips reports whether a topic's entry is ignored. Earlier releases exported _schemas with the replicas of their own cluster, so a
// file never changes that topic. It may create it for a registry other than the built-in one.
func (p *planner) skips(ctx context.Context, name string, exists bool) (bool, error) {
	switch {
	case topic.IsRegular(name):
		return false, nil
	case exists:
		return true, nil
	}
	return p.client.HasRegistry(ctx)
}

// differences returns the changes that an existing topic needs.
func (p *planner) differences(t *topicSpec, is admin.TopicOutline, overrides map[string]*string) (o admin.AlterOptions) {
	switch fewer := t.partitions > 0 && t.partitions < is.Partitions; {
	case t.partitions > is.Partitions:
		o.Partitions = t.partitions
	case fewer && p.options.KeepPartitions:
		p.plan.Warnings = append(p.plan.Warnings, fmt.Sprintf("topic %s keeps its %d partitions, although the file has %d", t.name, is.Partitions, t.partitions))
	case fewer:
		p.addf(t.lines["partitions"], "topic %s has %d partitions, and their number cannot be reduced to %d", t.name, is.Partitions, t.partitions)
	}
	if t.replicas != is.ReplicationFactor {
		o.Replicas = t.replicas
	}
	for _, key := range slices.Sorted(maps.Keys(t.configs)) {
		if old := overrides[key]; old == nil || !sameValue(*old, t.configs[key]) {
			o.Configs = append(o.Configs, admin.ConfigEdit{Key: key, Op: kmsg.IncrementalAlterConfigOpSet, Value: t.configs[key]})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(overrides)) {
		if _, listed := t.configs[key]; !listed && p.prunes(Configs) {
			o.Configs = append(o.Configs, admin.ConfigEdit{Key: key, Op: kmsg.IncrementalAlterConfigOpDelete})
		}
	}
	return o
}

// sameValue reports whether a broker describes the written value as described. It normalizes numbers, booleans and lists.
func sameValue(described, written string) bool {
	written = strings.TrimSpace(written)
	if described == "true" || described == "false" {
		return strings.EqualFold(described, written)
	}
	if a, err := strconv.ParseInt(described, 10, 64); err == nil { // a float64 would round it
		b, err := strconv.ParseInt(written, 10, 64)
		return err == nil && a == b
	}
	if a, err := strconv.ParseFloat(described, 64); err == nil {
		b, err := strconv.ParseFloat(written, 64)
		return err == nil && a == b
	}
	return slices.Equal(config.SplitList(described), config.SplitList(written))
}

// lineOf returns the line that a broker's error is about: that of the longest key that it mentions, or the topic's.
func (t *topicSpec) lineOf(err error) int {
	text := strings.ReplaceAll(strings.ToLower(err.Error()), "replication factor", "replicas")
	text, longest := strings.Replace(text, "topic "+strings.ToLower(t.name), "", 1), ""
	for key := range t.lines {
		if strings.Contains(text, strings.ToLower(key)) && cmp.Or(cmp.Compare(len(key), len(longest)), cmp.Compare(key, longest)) > 0 {
			longest = key
		}
	}
	return cmp.Or(t.lines[longest], t.line)
}

func (p *planner) create(ctx context.Context, b *batch[admin.CreateOptions]) error {
	var changes []*Change
	partitions := 1
	for _, t := range b.topics {
		if p.full() {
			return nil
		}
		plan, err := p.client.PlanCreateTopic(ctx, b.options, t.name) // policies and ACLs depend on the name
		if err != nil {
			if err := p.rejected(t.lineOf(err), err); err != nil {
				return err
			}
			continue
		}
		partitions = max(partitions, int(plan.Options.Partitions))
		changes = append(changes, &Change{Action: Create, Kind: Topics, Name: t.name, Detail: creationDetail(plan)})
	}
	o := b.options
	o.IfNotExists = true // several nodes may apply one file at the same time
	for chunk := range slices.Chunk(changes, max(1, partitionsPerRequest/partitions)) {
		p.do(func(ctx context.Context) error {
			var names []string
			for _, c := range chunk {
				names = append(names, c.Name)
			}
			_, err := p.client.CreateTopics(ctx, o, names...)
			return err
		}, chunk...)
	}
	return nil
}

const hiddenValue = "(hidden)"

func creationDetail(plan *admin.CreatePlan) string {
	var parts []string
	if n := plan.Options.Partitions; n > 0 {
		parts = append(parts, human.Count(n, "partition"))
	}
	if n := plan.Options.ReplicationFactor; n > 0 {
		parts = append(parts, human.Count(n, "replica"))
	}
	for _, key := range slices.Sorted(maps.Keys(plan.Options.Configs)) {
		value := plan.Options.Configs[key]
		if plan.Sensitive[key] {
			value = hiddenValue
		}
		parts = append(parts, key+"="+value)
	}
	return strings.Join(parts, ", ")
}

func (p *planner) alter(ctx context.Context, b *batch[admin.AlterOptions]) error {
	plan, err := p.client.PlanAlterTopics(ctx, b.options, b.names()...)
	if err != nil {
		return p.findRejected(ctx, b, err)
	}
	var changes []*Change
	for _, t := range plan.Topics {
		change := func(action Action, kind Kind, format string, args ...any) {
			changes = append(changes, &Change{Action: action, Kind: kind, Name: t.Topic, Detail: fmt.Sprintf(format, args...)})
		}
		if t.Replicas != nil {
			change(Alter, Topics, "replicas %d -> %d", t.Replicas.Old, t.Replicas.New)
		}
		if t.Partitions != nil {
			change(Alter, Topics, "partitions %d -> %d", t.Partitions.Old, t.Partitions.New)
		}
		for _, c := range t.Configs {
			action := Alter
			if c.New.Origin != admin.ConfigOrigin(admin.TopicConfigs) {
				action = Delete
			}
			change(action, Configs, "%s %s -> %s", c.Key, valueText(c.Old, c.Sensitive), valueText(c.New, c.Sensitive))
		}
	}
	p.configs = append(p.configs, plan.ConfigPlans()...)
	p.plan.Warnings, p.plan.moves = append(p.plan.Warnings, plan.Warnings...), p.plan.moves || b.options.Replicas > 0
	p.plan.steps = append(p.plan.steps, step{changes, func(ctx context.Context, o admin.ReassignOptions) error {
		_, err := p.client.AlterTopics(ctx, plan, o)
		return err
	}})
	return nil
}

func valueText(v admin.ConfigValue, sensitive bool) string {
	text := *cmp.Or(v.Value, new("(none)"))
	if sensitive {
		text = hiddenValue
	}
	if v.Origin != admin.ConfigOrigin(admin.TopicConfigs) {
		text += " (inherited)"
	}
	return text
}

// findRejected finds the lines for the error of a batch, by validating each of its topics alone.
func (p *planner) findRejected(ctx context.Context, b *batch[admin.AlterOptions], batchErr error) error {
	before := len(p.list)
	for i := 0; i < len(b.topics) && !p.full(); i++ {
		t := b.topics[i]
		if _, err := p.client.PlanAlterTopics(ctx, b.options, t.name); err != nil {
			if err := p.rejected(t.lineOf(err), err); err != nil {
				return err
			}
		}
	}
	if len(p.list) == before && !p.full() {
		return batchErr
	}
	return nil
}

func (p *planner) pruneTopics(ctx context.Context, unlisted map[string]admin.TopicOutline) error {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(unlisted)), func(string) bool { return !p.prunes(Topics) })
	if !slices.Contains(p.options.Prune, Topics) {
		return nil
	}
	if err := p.client.CheckTopicVisibility(ctx); err != nil {
		p.plan.Warnings = append(p.plan.Warnings, "the pruning may be incomplete: "+err.Error())
	}
	if len(names) == 0 {
		return nil
	}
	previews, err := p.client.PreviewDeleteTopics(ctx, names...)
	if err != nil {
		return err
	}
	contents := map[string]string{}
	for _, preview := range previews {
		contents[preview.Resource] = *preview.Old
	}
	for _, name := range names {
		p.prune(Topics, name, contents["topic "+name], func(ctx context.Context) error { return p.client.DeleteOutlinedTopic(ctx, unlisted[name]) })
		p.warnOfUse(p.usage(ctx).OfTopic(name))
	}
	return nil
}
