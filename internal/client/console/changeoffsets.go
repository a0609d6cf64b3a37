package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

func resetTargets() []changeOption {
	return changeOptions("earliest", "Earliest offset", "latest", "Latest offset", "time", "A time", "offset", "An offset", "shift", "Shift by a number")
}

func parentsOfGroup(r *request) []link {
	id := r.query.Get("id")
	return []link{{Label: "Groups", URL: "groups"}, {Label: id, URL: urlOf("group", "id", id)}}
}

func resetOffsetsForm(r *request, _ changeInput) (*changeForm, error) {
	if _, err := changeTarget(r, "id"); err != nil {
		return nil, err
	}
	form := &changeForm{Intro: "Stop the consumers of the partitions first. New offsets are limited to the range of each log."}
	return form.row(&changeField{Name: "to", Label: "Reset to", Options: resetTargets()},
		&changeField{Name: "value", Label: "Time, offset or number", Time: true, Hint: "A time (2026-11-30 08:00) or an age (90m); an offset; or a shift (-100)."}).
		row(&changeField{Name: "topics", Label: "Topics and partitions", Placeholder: "All partitions of the group's topics",
			Hint: "Separated by spaces, as in: orders refunds:0,2 payments-1"}), nil
}

// enteredReset returns the options of the form without the topics, and the flag that stands for them.
func enteredReset(in changeInput) (o admin.ResetOptions, flag string, _ error) {
	to, err := in.choice("to", resetTargets())
	if err != nil {
		return o, "", err
	}
	value := in.text("value")
	switch needsValue := to != "earliest" && to != "latest"; {
	case needsValue && value == "":
		return o, "", fieldErrorf("value", "enter the %s", to)
	case !needsValue && value != "":
		return o, "", fieldErrorf("value", "a reset to the %s offset takes no value: clear the field, or choose another kind of reset", to)
	case !needsValue:
		value = to
	case to == "shift":
		o.Shift, err = in.number("value", -math.MaxInt64, math.MaxInt64, 0)
		return o, fmt.Sprint("--shift=", o.Shift), err
	case to == "offset":
		if _, err := in.number("value", 0, math.MaxInt64, 0); err != nil {
			return o, "", err
		}
	}
	position, err := admin.ParsePosition(value, time.Now().UTC())
	if errors.As(err, new(*admin.ImplausibleError)) {
		return o, "", blameField("value", err)
	}
	if at, isTime := position.Instant(); to == "time" && (err != nil || !isTime) {
		return o, "", fieldErrorf("value", "invalid time %.100q: want a time (2026-11-30 08:00), an age (90m, 1d) or milliseconds (@1700000000000)", value)
	} else if isTime { // the command would use another clock and time zone
		value = at.UTC().Format("2006-01-02T15:04:05.999Z07:00")
	}
	o.To = &position
	return o, "--to=" + value, blameField("value", err)
}

// asSelection turns the name of a partition, as the pages show it, into a selection such as orders:1. A topic with that name
// takes precedence.
func (r *request) asSelection(name string) string {
	dash := strings.LastIndexByte(name, '-')
	if _, err := strconv.ParseUint(name[dash+1:], 10, 31); err != nil || dash <= 0 {
		return name
	}
	if _, err := r.client.OutlineTopic(r.ctx, name); !admin.NotFound(err) && !admin.Denied(err) {
		return name
	}
	if _, err := r.client.OutlineTopic(r.ctx, name[:dash]); err != nil {
		return name
	}
	return name[:dash] + ":" + name[dash+1:]
}

func planResetOffsets(r *request, in changeInput, earlier any) (*changePlan, error) {
	id, err := changeTarget(r, "id")
	if err != nil {
		return nil, err
	}
	o, flag, err := enteredReset(in)
	if err != nil {
		return nil, err
	}
	if o.Topics = strings.Fields(strings.ReplaceAll(in.text("topics"), ", ", ",")); len(o.Topics) > changeLinesMax {
		return nil, fieldErrorf("topics", "more than %d topics", changeLinesMax)
	}
	for i, name := range o.Topics {
		o.Topics[i] = r.asSelection(name)
	}
	selected, err := admin.ParseSelections(o.Topics)
	var names []string
	for _, s := range selected {
		names, err = append(names, s.Topic), cmp.Or(err, topic.ValidateName(s.Topic))
	}
	var outlines []admin.TopicOutline
	if err == nil {
		outlines, err = r.client.OutlineTopics(r.ctx, names...)
	}
	for _, s := range selected {
		if i := slices.IndexFunc(outlines, func(t admin.TopicOutline) bool { return t.Name == s.Topic }); i >= 0 && s.Partitions != nil &&
			int(slices.Max(s.Partitions)) >= outlines[i].Partitions {
			err = fmt.Errorf("topic %s has no partition %d: want 0 to %d", s.Topic, slices.Max(s.Partitions), outlines[i].Partitions-1)
		}
	}
	if err != nil {
		return nil, blameField("topics", err)
	}
	at, isTime := cmp.Or(o.To, new(admin.End())).Instant()
	// A confirmation commits the offsets of the preview, although the latest offsets of a busy topic have moved. If
	// retention has removed one of them, PlanReset clamps it, and the preview is stale.
	if pinned, ok := earlier.(kadm.Offsets); ok {
		o.To, o.Offsets = nil, pinned
	}
	if err := r.client.FindCoordinators(r.ctx, id); err != nil {
		return nil, err
	}
	validated, err := r.client.PlanReset(r.ctx, id, o)
	if errors.As(err, new(*admin.ImplausibleError)) {
		err = blameField("value", err)
	}
	if err != nil {
		return nil, err
	}
	plan := &changePlan{Resource: "group " + id, Command: r.changeCommand("gregor groups reset", append([]string{id}, o.Topics...), flag, "--execute")}
	if isTime {
		plan.Facts = []changeFact{{Name: "Time", Value: at.UTC().Format(recordTimeLayout + " UTC")}}
	}
	offsets := kadm.Offsets{}
	var skipped, repeated int64
	var clamped []string
	for _, c := range validated.Changes {
		change := admin.Change{Resource: topic.Partition{Topic: c.Topic, Partition: c.Partition}.String(), New: new(strconv.FormatInt(c.To, 10))}
		if c.From != admin.Unknown {
			change.Old = new(strconv.FormatInt(c.From, 10))
			skipped, repeated = skipped+max(c.To-c.From, 0), repeated+max(c.From-c.To, 0)
		}
		plan.Changes = append(plan.Changes, change)
		offsets.AddOffset(c.Topic, c.Partition, c.To, -1)
		if c.Clamped != "" {
			clamped = append(clamped, c.ClampNote())
		}
	}
	if len(clamped) > 0 {
		plan.Warnings = append(plan.Warnings, admin.ClampWarning(validated.Changes))
	}
	if len(clamped) > 1 {
		plan.Facts = append(plan.Facts, changeFact{Name: "Clamped", Value: strings.Join(clamped[:min(len(clamped), changeLinesMax)], "\n")})
	}
	if skipped > 0 {
		plan.Facts = append(plan.Facts, changeFact{Name: "Skipped", Value: "up to " + plural(skipped, "record")})
	}
	if repeated > 0 {
		plan.Facts = append(plan.Facts, changeFact{Name: "Read again", Value: "up to " + plural(repeated, "record")})
	}
	if plan.identity, err = r.client.OutlineTopics(r.ctx, offsets.TopicsSet().Topics()...); err != nil {
		return nil, err
	}
	plan.pinned = offsets
	plan.apply = func(ctx context.Context) (changeResult, error) {
		message := fmt.Sprintf("Reset %s of group %s.", plural(int64(len(validated.Changes)), "offset"), id)
		return changeResult{message, urlOf("group", "id", id), "Open the group"}, r.client.ResetOffsets(ctx, validated)
	}
	return plan, nil
}
