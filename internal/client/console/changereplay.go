package console

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/client/search"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

func replayErrorHeaders() []changeOption { return changeOptions("keep", "Keep", "remove", "Remove") }

func replayTimestamps() []changeOption {
	return changeOptions("now", "Now", "original", "Same as the original")
}

func replayUncommitted() []changeOption {
	return changeOptions("reject", "Do not copy the record", "copy", "Copy it as a committed record")
}

func replayEmpty() []changeOption {
	return changeOptions("reject", "Do not write an empty record", "write", "Write it without key and value")
}

// replaySource returns the place of the record that the URL names.
func replaySource(r *request) (p topic.Partition, offset int64, err error) {
	if p.Topic, err = changeTarget(r, "topic"); err != nil {
		return p, 0, err
	}
	partition, badPartition := r.integer("partition", 0, math.MaxInt32)
	offset, badOffset := r.integer("offset", 0, math.MaxInt64)
	p.Partition = int32(partition)
	if r.http.PostForm.Has("partition") || r.http.PostForm.Has("offset") { // a confirmation would not repeat them
		err = errorf(http.StatusBadRequest, "the partition and the offset of the record must be in the URL")
	}
	return p, offset, cmp.Or(err, badPartition, badOffset)
}

// A replay is a stored record that is to be written again.
type replay struct {
	source *kgo.Record
	from   topic.Partition
	origin *recordPlace // of a dead letter; nil for other records
}

func loadReplay(r *request) (*replay, error) {
	p, offset, err := replaySource(r)
	if err != nil {
		return nil, err
	}
	source, err := search.Get(r.ctx, r.brokers, p, offset)
	switch {
	case errors.Is(err, search.ErrNoRecord):
		return nil, &statusError{err, http.StatusNotFound}
	case err != nil:
		return nil, err
	case source.Attrs.IsControl():
		return nil, errorf(http.StatusBadRequest, "%v@%d is a transaction marker, which clients cannot write", p, offset)
	}
	return &replay{source, p, originalRecord(source.Headers)}, nil
}

func (y *replay) String() string { return recordPlace{y.from, y.source.Offset}.String() }

// goesBack reports whether the record goes to its origin by default. Any producer can write the headers, so they never
// direct a record to an internal topic.
func (y *replay) goesBack() bool { return y.origin != nil && topic.IsRegular(y.origin.Topic) }

// home returns the partition that the record goes to by default.
func (y *replay) home() topic.Partition {
	if y.goesBack() {
		return y.origin.Partition
	}
	return y.from
}

// homeIn returns the partition of a topic that is known to hold the record's key, or -1. A hash of the key cannot tell,
// because the original producer may have used another partitioner.
func (y *replay) homeIn(name string) int32 {
	for _, p := range []topic.Partition{y.home(), y.from} {
		if p.Topic == name {
			return p.Partition
		}
	}
	return -1
}

func replayForm(r *request, in changeInput) (*changeForm, error) {
	y, err := loadReplay(r)
	if err != nil {
		return nil, err
	}
	form := &changeForm{Intro: fmt.Sprintf("Writes a new record with the key, value and headers of %v. The parts that you do not edit are copied byte for byte.", y)}
	if y.goesBack() {
		form.Intro += fmt.Sprintf(" Its headers name %v as the original record, so it goes back there by default.", y.origin)
	} else if y.origin != nil {
		form.notes = []string{fmt.Sprintf("The headers name %v as the original record. That topic is internal, so it is not the default.", y.origin)}
	}
	home := y.home()
	form.row(&changeField{Name: "to-topic", Label: "Topic", Value: home.Topic, Required: true},
		&changeField{Name: "to-partition", Label: "Partition", Numeric: true, Placeholder: "Automatic",
			Hint: fmt.Sprintf("By default %d in %s. By key in another topic, or if you edit the key.", home.Partition, home.Topic)})
	editor := r.editorOf(y.source)
	defer editor.close()
	editor.addFields(form, in)
	options := []*changeField{{Name: "timestamp", Label: "Timestamp", Options: replayTimestamps(), Hint: "Retention by time counts from it."}}
	if n := len(y.source.Headers) - len(withoutErrorHeaders(y.source.Headers)); n > 0 {
		options = append(options, &changeField{Name: "error-headers", Label: "Error headers", Options: replayErrorHeaders(),
			Hint: plural(int64(n), "header") + " about the failure, the retries and the original record."})
	}
	if mark := records.Uncommitted(y.source); mark != "" {
		form.notes = append(form.notes, fmt.Sprintf("The transaction of this record is %s.", mark))
		options = append(options, &changeField{Name: "uncommitted", Label: "Not committed", Options: replayUncommitted()})
	}
	if y.lacksContents(y.source) {
		form.notes = append(form.notes, fmt.Sprintf("This dead letter has no key and no value. To retry the record that failed, replay %v instead.", y.origin))
		options = append(options, &changeField{Name: "empty", Label: "Empty record", Options: replayEmpty()})
	}
	return form.row(options...), nil
}

// lacksContents reports whether a record is a dead letter, or its copy, that has only headers. Kafka Streams writes such dead
// letters if it cannot send a result, and share groups do unless they are configured to copy records.
func (y *replay) lacksContents(record *kgo.Record) bool {
	empty := func(r *kgo.Record) bool { return r.Key == nil && r.Value == nil }
	return y.goesBack() && empty(y.source) && empty(record)
}

// checkContents rejects an empty record for the original topic, unless the user has chosen to write it. Its consumers would
// take it for a new record, and the one that failed would not be retried.
func (y *replay) checkContents(in changeInput, record *kgo.Record, target string) error {
	if !y.lacksContents(record) || target != y.origin.Topic {
		return nil
	}
	choice, err := in.choice("empty", replayEmpty())
	if err == nil && choice != "write" {
		err = fieldErrorf("empty", "the dead letter has no key and no value: replay the original record %v, or choose to write an empty record", y.origin)
	}
	return err
}

// checkCommitted rejects a record that is not committed, unless the user has chosen to copy it.
func (y *replay) checkCommitted(in changeInput) (warnings []string, _ error) {
	mark := records.Uncommitted(y.source)
	if mark == "" {
		return nil, nil
	}
	choice, err := in.choice("uncommitted", replayUncommitted())
	if err == nil && choice != "copy" {
		err = fieldErrorf("uncommitted", "the transaction of %v is %s, but its copy would count as committed: choose to copy it if you want that", y, mark)
	}
	return []string{fmt.Sprintf("The transaction of the original is %s, but all consumers will receive the copy.", mark)}, err
}

func planReplay(r *request, in changeInput, earlier any) (*changePlan, error) {
	y, err := loadReplay(r)
	if err != nil {
		return nil, err
	}
	timestamp, badTimestamp := in.choice("timestamp", replayTimestamps())
	errorHeaders, badErrorHeaders := in.choice("error-headers", replayErrorHeaders())
	t, badTopic := y.targetTopic(r, in)
	uncommitted, badSource := y.checkCommitted(in)
	if err := cmp.Or(badSource, badTopic, badTimestamp, badErrorHeaders); err != nil {
		return nil, err
	}
	editor := r.editorOf(y.source)
	defer editor.close()
	edit, err := editor.apply(in)
	if err != nil {
		return nil, err
	}
	record := &edit.record
	if record.Partition, err = y.targetPartition(in, t, slices.Contains(edit.parts, "key")); err != nil {
		return nil, err
	}
	if err := y.checkContents(in, record, t.Name); err != nil {
		return nil, err
	}
	summary := "copy of " + y.String()
	if edit.parts != nil {
		summary = "edited " + summary
	}
	if kept := withoutErrorHeaders(record.Headers); errorHeaders == "remove" && len(kept) < len(record.Headers) {
		summary += " without " + plural(int64(len(record.Headers)-len(kept)), "error header")
		record.Headers = kept
	}
	when := "now"
	if timestamp == "original" {
		record.Timestamp, when = y.source.Timestamp, y.source.Timestamp.UTC().Format(recordTimeLayout+" UTC")
	}
	plan, err := planRecord(r, t, record, earlier)
	if err != nil {
		return nil, blameField("to-topic", err)
	}
	plan.Changes[0].New = new(fmt.Sprintf("%s: %s, timestamp %s", summary, *plan.Changes[0].New, when))
	plan.Facts = slices.Concat(y.originFacts(), edit.facts, plan.Facts)
	plan.Warnings = slices.Concat(uncommitted, y.partitionWarnings(record), edit.warnings, plan.Warnings)
	return plan, nil
}

func (y *replay) targetTopic(r *request, in changeInput) (admin.TopicOutline, error) {
	name := cmp.Or(in.text("to-topic"), y.home().Topic)
	if err := topic.ValidateName(name); err != nil {
		return admin.TopicOutline{}, blameField("to-topic", err)
	}
	t, err := r.client.OutlineTopic(r.ctx, name)
	return t, blameField("to-topic", err)
}

// targetPartition returns the partition to write to, or -1 to choose it by the key.
func (y *replay) targetPartition(in changeInput, t admin.TopicOutline, keyEdited bool) (int32, error) {
	byDefault := y.homeIn(t.Name)
	if keyEdited {
		byDefault = -1
	}
	partition, err := in.number("to-partition", 0, int64(t.Partitions-1), int64(byDefault))
	if err == nil && partition >= int64(t.Partitions) {
		err = fieldErrorf("to-partition", "the headers name partition %d, which topic %s does not have: enter 0 to %d", partition, t.Name, t.Partitions-1)
	}
	return int32(partition), err
}

func (y *replay) originFacts() []changeFact {
	if y.origin == nil {
		return nil
	}
	return []changeFact{{Name: "Original record", Value: y.origin.String() + ", according to headers that any producer of " + y.from.Topic + " can write"}}
}

// partitionWarnings warns if a record with a key goes to another partition of a topic than it came from.
func (y *replay) partitionWarnings(record *kgo.Record) []string {
	home := y.homeIn(record.Topic)
	if home < 0 || home == record.Partition || record.Partition < 0 || record.Key == nil {
		return nil
	}
	return []string{fmt.Sprintf("The record came from partition %d, but goes to partition %d. Order and compaction apply only within a partition.", home, record.Partition)}
}
