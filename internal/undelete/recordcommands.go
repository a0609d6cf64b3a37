package undelete

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// This file serves the commands about the records that a changed setting deletes.

var errNoRecords = errors.New("no changed setting has deleted records that are still kept; see gregor topics list --deleted")

// describe returns what this broker knows about the changes of a topic.
func (v *formerView) describe(t *metadata.Topic) undeletion.Records {
	r := undeletion.Records{Topic: t.Name, ID: t.ID}
	for _, h := range v.hidden.Topics[t.ID] {
		if !h.Kept() {
			continue
		}
		r.Offsets += h.Start() - h.Released
		r.Expires = earlier(r.Expires, time.UnixMilli(h.Periods[0].Expires).UTC())
	}
	if s := v.shortening(t); s != nil && s.CompactionFrom != 0 {
		r.Compaction = time.UnixMilli(s.CompactionFrom).UTC()
	}
	if former := v.former(t); former != nil {
		r.Configs = former.Restoring(v.requested(t.Name))
	}
	return r
}

// earlier returns the earlier of two times, of which a zero one does not count.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// surveyRecords describes the topics whose logs apply former settings on this broker.
func (k *Keeper) surveyRecords(ctx context.Context, r *undeletion.Request) (list []undeletion.Records, _ error) {
	if _, err := k.awaitApplied(ctx, r.Deletion); err != nil {
		return nil, err
	}
	v := k.former.view.Load()
	for _, t := range v.extendedTopics() {
		if v.former(t) != nil && (r.ID.IsZero() || r.ID == t.ID) {
			list = append(list, v.describe(t))
		}
	}
	return list, nil
}

// askAbout sends a request that each active broker serves once it has applied img. It returns their results, and the
// brokers that have not responded.
func (k *Keeper) askAbout(ctx context.Context, img *metadata.Image, r undeletion.Request) (list []undeletion.Records, silent []int32) {
	r.Deletion = img.Offset
	for _, a := range k.askAll(ctx, img, r) {
		list = append(list, a.Records...)
		if a.err != nil {
			silent = append(silent, a.broker.ID)
		}
	}
	return list, silent
}

// collectRecords combines what the brokers know. Their files may differ, so each may need other configs to undo a change.
func (k *Keeper) collectRecords(ctx context.Context, img *metadata.Image, r undeletion.Request) ([]undeletion.Records, []int32) {
	r.Action = undeletion.SurveyRecords
	all, silent := k.askAbout(ctx, img, r)
	byTopic := map[string]undeletion.Records{}
	for _, found := range all {
		known := byTopic[found.Topic]
		found.Offsets = max(found.Offsets, known.Offsets)
		found.Expires = earlier(found.Expires, known.Expires)
		found.Compaction = earlier(found.Compaction, known.Compaction)
		found.Configs = config.Retention(found.Configs).Merged(known.Configs)
		byTopic[found.Topic] = found
	}
	byName := func(a, b undeletion.Records) int { return strings.Compare(a.Topic, b.Topic) }
	return slices.SortedFunc(maps.Values(byTopic), byName), silent
}

func (k *Keeper) listRecords(ctx context.Context) (response undeletion.Response, _ error) {
	img, err := k.current(ctx)
	if err != nil {
		return response, err
	}
	response.Records, response.Silent = k.collectRecords(ctx, img, undeletion.Request{})
	if _, err := undeletestate.RecordsGrace(img, nil); err != nil {
		response.Disabled = err.Error()
	}
	return response, nil
}

// findRecords returns a response that has the topic of a request. It compares the name too, because the request is
// authorized for that.
func (k *Keeper) findRecords(ctx context.Context, r *undeletion.Request) (img *metadata.Image, response undeletion.Response, err error) {
	if img, err = k.current(ctx); err != nil {
		return nil, response, err
	}
	if t := img.Topic(r.Topic); t == nil || t.ID != r.ID {
		return nil, response, errors.New("the topic has been deleted")
	}
	response.Records, response.Silent = k.collectRecords(ctx, img, *r)
	if len(response.Records) == 0 {
		return nil, response, errNoRecords
	}
	return img, response, nil
}

func (k *Keeper) undeleteRecords(ctx context.Context, by security.Caller, r *undeletion.Request) (undeletion.Response, error) {
	before, response, err := k.findRecords(ctx, r)
	if err != nil {
		return response, err
	}
	found := response.Records[0]
	if !found.CanUndo() {
		return response, errNoRecords
	}
	result, err := k.commit(ctx, undeletestate.Change{
		Kind: undeletestate.UndeleteRecords, ID: r.ID, Configs: found.Configs, ValidateOnly: r.ValidateOnly,
	})
	if err != nil || r.ValidateOnly {
		return response, err
	}
	k.o.RecordChanges(ctx, audit.AuthorOf(by), describeUndeletedRecords(before, &found)...)
	// The caller reads the records next, so all leaders must have applied the change.
	img, err := k.awaitApplied(ctx, result.Offset)
	if err == nil {
		_, response.Silent = k.collectRecords(ctx, img, *r)
	}
	return response, err
}

func describeUndeletedRecords(before *metadata.Image, r *undeletion.Records) []audit.Change {
	changes := []audit.Change{{Action: "records undeleted", Topic: r.Topic, Item: human.Count(r.Offsets, "offset")}}
	for _, key := range slices.Sorted(maps.Keys(r.Configs)) {
		old := before.TopicConfigs(r.Topic)[key]
		changes = append(changes, audit.Change{Action: audit.ConfigChanged, Topic: r.Topic, Item: key, Old: old, New: r.Configs[key]})
	}
	return changes
}

// purgeRecords confirms the settings of a topic. The brokers come first, so that they hide no further records.
func (k *Keeper) purgeRecords(ctx context.Context, by security.Caller, r *undeletion.Request) (undeletion.Response, error) {
	img, response, err := k.findRecords(ctx, r)
	if err != nil {
		return response, err
	}
	_, silent := k.askAbout(ctx, img, undeletion.Request{Action: undeletion.ConfirmChange, Topic: r.Topic, ID: r.ID})
	if _, err := k.commit(ctx, undeletestate.Change{Kind: undeletestate.PurgeRecords, ID: r.ID}); err != nil {
		return response, err
	}
	purged := human.Count(response.Records[0].Offsets, "offset")
	k.o.RecordChanges(ctx, audit.AuthorOf(by), audit.Change{Action: "deleted records purged", Topic: r.Topic, Item: purged})
	if len(silent) > 0 {
		return response, fmt.Errorf("the hidden records are purged, but the brokers %v do not respond, and may keep others; try again", silent)
	}
	return response, nil
}

func (k *Keeper) confirmChange(ctx context.Context, r *undeletion.Request) error {
	_, err := k.awaitApplied(ctx, r.Deletion)
	if err == nil {
		k.confirm(r.Topic)
	}
	return err
}
