package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A handover is what a promotion does with the configs of its topics. See mirrorstate.Handover.
type handover struct {
	defaults mirrorstate.Defaults
	configs  map[uuid.UUID]map[string]string // those that each topic gets
	warnings []string
}

// planHandover includes the selected topics that are promoted already, if an earlier command has left something to do.
func (l *link) planHandover(ctx context.Context, c command) handover {
	h := handover{configs: map[uuid.UUID]map[string]string{}}
	img, _, _ := l.m.current()
	var topics []*metadata.Topic
	byNote := map[string][]string{}
	for t, s := range mirrorstate.Topics(img) {
		switch selected := s.Mirror == l.name && (c.pattern == nil || c.pattern.MatchString(t.Name)); {
		case !selected:
		case !s.Handover.IsZero():
			topics = append(topics, t)
		case s.State == mirroring.Mirroring && s.Configs != nil:
			const note = "the source's defaults stay as topic configs, because an earlier release has copied them"
			byNote[note] = append(byNote[note], t.Name)
		}
	}
	var silent []int32
	if len(topics) > 0 {
		h.defaults, silent = l.brokerDefaults(ctx, img)
	}
	for _, t := range topics {
		var notes []string
		h.configs[t.ID], notes = mirrorstate.PromotedConfigs(img, t, h.defaults)
		if len(silent) > 0 {
			notes = append(notes, l.unknownDefaults(silent[0]))
		}
		for _, note := range notes {
			byNote[note] = append(byNote[note], t.Name)
		}
	}
	for _, note := range slices.Sorted(maps.Keys(byNote)) {
		h.warnings = append(h.warnings, configWarning(byNote[note], note))
	}
	return h
}

func configWarning(topics []string, note string) string {
	return mirroring.ConfigWarning + someOf(topics) + ": " + note
}

func (l *link) unknownDefaults(broker int32) string {
	remedy := "when it runs this release, repeat the command before you delete the mirror"
	if l.view.Load().restores() {
		remedy = "remove those that you do not want with gregor configs delete"
	}
	return fmt.Sprintf("the source's defaults stay as topic configs, because those of broker %d are unknown; %s", broker, remedy)
}

// brokerDefaults asks all brokers for their topic defaults. It also returns the registered brokers that have not sent them.
func (l *link) brokerDefaults(ctx context.Context, img *metadata.Image) (d mirrorstate.Defaults, silent []int32) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	known := map[int32]bool{}
	for _, a := range l.m.askAll(ctx, mirroring.Request{Name: l.name}, mirroring.Query{Defaults: true}) {
		known[a.broker] = a.err == nil && a.Defaults != nil
		isNew := !slices.ContainsFunc(d.Distinct, func(other map[string]string) bool { return maps.Equal(other, a.Defaults) })
		if known[a.broker] && isNew {
			d.Distinct = append(d.Distinct, a.Defaults)
		}
	}
	for _, b := range img.Brokers() {
		if !known[b.ID] {
			silent = append(silent, b.ID)
		}
	}
	slices.Sort(silent)
	d.Complete = len(silent) == 0
	return d, silent
}

// deviations warns about the topics that lack the planned configs. A controller of an earlier release changes none.
func (h handover) deviations(img *metadata.Image) []string {
	var names []string
	for id, planned := range h.configs {
		t := img.TopicByID(id)
		if t == nil {
			continue
		}
		if chosen, _ := img.SplitTopicConfigs(t.Name); !maps.Equal(chosen, planned) {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []string{configWarning(distinct(names), "the controller has not made all planned changes; compare them with the source's")}
}
