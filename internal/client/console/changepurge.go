package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

func purgeTopicForm(r *request, _ changeInput) (*changeForm, error) {
	t, err := targetTopic(r, "name")
	if err != nil {
		return nil, err
	}
	confirm, err := typedNameField(r, "topic", t.Name)
	if err != nil {
		return nil, err
	}
	form := &changeForm{
		Intro: "Purging deletes the records that exist at the time of the preview. The topic keeps its configs, and offsets are not reused. " +
			"This cannot be undone.",
		Aside: "To delete only older records:", AsideCommand: r.changeCommand("gregor topics delete-records", []string{t.Name}, "--before", "7d"),
	}
	return form.row(&changeField{Name: "partitions", Label: "Partitions", Placeholder: "All", Hint: "Separated by commas, as in: 0,2"}).row(confirm), nil
}

func planPurgeTopic(r *request, in changeInput, earlier any) (*changePlan, error) {
	t, err := targetTopic(r, "name")
	if err != nil {
		return nil, err
	}
	if err := checkTypedName(r, in, "topic", t.Name); err != nil {
		return nil, err
	}
	selection := t.Name
	if list := in.text("partitions"); list != "" {
		selection += ":" + strings.ReplaceAll(list, ", ", ",")
	}
	selected, err := admin.ParseSelections([]string{selection})
	if err != nil {
		return nil, blameField("partitions", err)
	}
	for _, p := range selected[0].Partitions {
		if int(p) >= t.Partitions {
			return nil, fieldErrorf("partitions", "topic %s has no partition %d: want 0 to %d", t.Name, p, t.Partitions-1)
		}
	}
	var validated *admin.DeletionPlan
	if pinned, ok := earlier.(kadm.Offsets); ok { // the records that have arrived since the preview are kept
		validated, err = r.client.PlanDeleteRecordsAt(r.ctx, pinned)
	} else {
		validated, err = r.client.PlanDeleteRecords(r.ctx, admin.End(), selected...)
	}
	if err == nil {
		err = r.client.CheckSameTopics(r.ctx, t)
	}
	if err != nil {
		return nil, err
	}
	if validated.Offsets() == 0 {
		return nil, errors.New("there is nothing to delete, because the partitions have no records")
	}
	offsets, amount := kadm.Offsets{}, "up to "+plural(validated.Offsets(), "record")
	plan := &changePlan{
		Resource: "topic " + t.Name, Facts: []changeFact{{Name: "To delete", Value: amount}}, identity: t.ID, pinned: offsets,
		Command: r.changeCommand("gregor topics delete-records", []string{selection}, "--before", "end"),
		apply: func(ctx context.Context) (changeResult, error) {
			return topicResult("Purged topic %s.", t.Name), r.client.DeleteRecords(ctx, validated)
		},
	}
	for _, d := range validated.Partitions {
		if d.NewStart > d.OldStart {
			offsets.AddOffset(t.Name, d.Partition.Partition, d.NewStart, -1)
			plan.Changes = append(plan.Changes, admin.Change{
				Resource: fmt.Sprint("log start offset of ", d.Partition), Old: new(strconv.FormatInt(d.OldStart, 10)), New: new(strconv.FormatInt(d.NewStart, 10)),
			})
		}
	}
	if earlier == nil {
		plan.addReaders(r, t.Name)
		plan.Warnings = append(plan.Warnings, "The records cannot be restored. Groups that have not read them continue as their auto.offset.reset says.")
	}
	return plan, nil
}

// addReaders adds the groups that read a topic to a preview.
func (p *changePlan) addReaders(r *request, topic string) {
	groups, incomplete, err := r.client.SummarizeGroups(r.ctx, admin.LagOptions{Topic: topic})
	p.Facts = append(p.Facts, changeFact{Name: "Groups that read it", Value: previewGroups(groups)})
	if err := cmp.Or(err, incomplete, r.client.CheckGroupVisibility(r.ctx)); err != nil {
		p.Warnings = append(p.Warnings, "The list of groups may be incomplete: "+admin.ErrorText(err))
	}
}
