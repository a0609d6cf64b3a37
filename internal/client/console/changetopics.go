package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// targetTopic returns the topic that a parameter of the URL names.
func targetTopic(r *request, parameter string) (admin.TopicOutline, error) {
	name, err := changeTarget(r, parameter)
	if err != nil {
		return admin.TopicOutline{}, err
	}
	return r.client.OutlineTopic(r.ctx, name)
}

func topicResult(message, name string) changeResult {
	return changeResult{fmt.Sprintf(message, name), topicURL(name), "Open the topic"}
}

func createTopicForm(*request, changeInput) (*changeForm, error) {
	return new(changeForm).
		row(&changeField{Name: "name", Label: "Name", Required: true, Hint: "Letters, digits, periods, underscores and hyphens."}).
		row(&changeField{Name: "partitions", Label: "Partitions", Numeric: true, Placeholder: "Broker's default"},
			&changeField{Name: "replicas", Label: "Replication factor", Numeric: true, Placeholder: "Broker's default"}).
		configChoiceRow(admin.TopicConfigs).
		row(&changeField{Name: "configs", Label: "Configs to set", Lines: 4, Hint: "One key=value per line, such as retention.ms=7d or retention.bytes=10GiB."}), nil
}

func planCreateTopic(r *request, in changeInput, _ any) (*changePlan, error) {
	name := in.text("name")
	partitions, badPartitions := in.number("partitions", 1, math.MaxInt32, -1)
	replicas, badReplicas := in.number("replicas", 1, math.MaxInt16, -1)
	lines, badLines := configLines(in)
	edits, badEdits := admin.ParseConfigEdits(lines, nil)
	if err := cmp.Or(blameField("name", topic.ValidateName(name)), badPartitions, badReplicas, badLines, blameField("configs", badEdits)); err != nil {
		return nil, err
	}
	o := admin.CreateOptions{Partitions: int32(partitions), ReplicationFactor: int16(replicas), Configs: map[string]string{}}
	for i, e := range edits {
		if !strings.HasPrefix(lines[i], e.Key+"=") {
			return nil, fieldErrorf("configs", "config %.100q: a new topic accepts only key=value", lines[i])
		}
		o.Configs[e.Key] = e.Value
	}
	validated, err := r.client.PlanCreateTopic(r.ctx, o, name)
	if err != nil {
		err = blameField("name", err, kerr.TopicAlreadyExists, kerr.InvalidTopicException)
		err = blameField("partitions", err, kerr.InvalidPartitions)
		err = blameField("replicas", err, kerr.InvalidReplicationFactor)
		return nil, blameField("configs", err, kerr.InvalidConfig)
	}
	o = validated.Options
	plan := &changePlan{Resource: "topic " + name, Changes: []admin.Change{{Resource: "topic", New: &name}}}
	var flags []string
	for _, count := range []struct {
		name, flag string
		value      int
	}{{"partitions", "--partitions", int(o.Partitions)}, {"replication factor", "--replication-factor", int(o.ReplicationFactor)}} {
		text := "the broker's default"
		if count.value > 0 {
			text = strconv.Itoa(count.value)
			flags = append(flags, count.flag, text)
		}
		plan.Changes = append(plan.Changes, admin.Change{Resource: count.name, New: &text})
	}
	sensitive := false
	for i, e := range edits {
		flags = append(flags, "--config", lines[i])
		if validated.Sensitive[e.Key] {
			e.Value, sensitive = hiddenConfig, true
		}
		plan.Changes = append(plan.Changes, admin.Change{Resource: e.Key, New: &e.Value})
	}
	if !sensitive {
		plan.Command = r.changeCommand("gregor topics create", []string{name}, flags...)
	}
	plan.apply = func(ctx context.Context) (changeResult, error) {
		_, err := r.client.CreateTopics(ctx, o, name) // waits until all brokers know the topic
		r.session.client.ForgetTopic(name)
		return topicResult("Created topic %s.", name), err
	}
	return plan, nil
}

func alterTopicForm(r *request, _ changeInput) (*changeForm, error) {
	t, err := targetTopic(r, "name")
	if err != nil {
		return nil, err
	}
	described, err := r.client.DescribeConfigs(r.ctx, admin.ConfigResource{Kind: admin.TopicConfigs, Name: t.Name}, false)
	if admin.Denied(err) { // adding partitions does not need that permission
		described = &admin.Configs{}
	} else if err != nil {
		return nil, err
	}
	form := &changeForm{
		Aside: fmt.Sprintf("The replication factor is %d. Changing it can copy much data, so use the command, which limits the traffic and "+
			"shows the progress:", t.ReplicationFactor),
		AsideCommand: r.changeCommand("gregor topics alter", []string{t.Name}, "--replicas", "N", "--throttle", "50MB"),
	}
	form.row(&changeField{Name: "partitions", Label: "Partitions", Numeric: true, Placeholder: strconv.Itoa(t.Partitions),
		Hint: fmt.Sprintf("The topic has %s. The number can only grow.", plural(int64(t.Partitions), "partition"))})
	return form.configRows(admin.TopicConfigs, described.Configs), nil
}

func planAlterTopic(r *request, in changeInput, _ any) (*changePlan, error) {
	t, err := targetTopic(r, "name")
	if err != nil {
		return nil, err
	}
	partitions, badPartitions := in.number("partitions", int64(t.Partitions), math.MaxInt32, 0)
	edits, lines, badEdits := enteredConfigEdits(in)
	if err := cmp.Or(badPartitions, badEdits); err != nil {
		return nil, err
	}
	o := admin.AlterOptions{Configs: edits}
	if int(partitions) > t.Partitions {
		o.Partitions = int(partitions)
	}
	validated, err := r.client.PlanAlterTopics(r.ctx, o, t.Name)
	if err != nil {
		return nil, blameField("configs", blameField("partitions", err, kerr.InvalidPartitions), kerr.InvalidConfig)
	}
	plan := &changePlan{Resource: "topic " + t.Name, Warnings: validated.Warnings, identity: t.ID}
	var flags []string
	if c := validated.Topics[0].Partitions; c != nil {
		plan.Changes = append(plan.Changes, admin.Change{Resource: "partitions", Old: new(strconv.Itoa(c.Old)), New: new(strconv.Itoa(c.New))})
		plan.Warnings = append(plan.Warnings, "Partitions cannot be removed later, and producers will send many keys to other partitions than before.")
		flags = append(flags, "--partitions", strconv.Itoa(c.New))
	}
	changed, sensitive := o.Partitions > 0, false
	for i, c := range validated.Topics[0].Configs { // in the order of the edits
		changed, sensitive = changed || c.Changed, sensitive || c.Sensitive
		plan.Changes = append(plan.Changes, previewConfig(admin.TopicConfigs, c))
		if i < len(lines) {
			flags = append(flags, "--config", lines[i])
		} else {
			flags = append(flags, "--delete-config", c.Key)
		}
	}
	if !changed {
		return nil, errors.New("there is nothing to change: enter more partitions or a new value for a config")
	}
	if !sensitive {
		plan.Command = r.changeCommand("gregor topics alter", []string{t.Name}, flags...)
	}
	plan.apply = func(ctx context.Context) (changeResult, error) {
		done, err := r.client.AlterTopics(ctx, validated, admin.ReassignOptions{})
		r.session.client.ForgetTopic(t.Name)
		if err != nil && done != nil {
			err = fmt.Errorf("the partitions were added, but the configs were not changed: %w", err)
		}
		result := topicResult("Altered topic %s.", t.Name)
		if o.Partitions == 0 {
			result.URL, result.Label = urlOf("topic-configs", "name", t.Name), "Open the configs"
		}
		return result, err
	}
	plan.addForecast(r, validated.ConfigPlans()...)
	return plan, nil
}

// typedNameField returns the field in which the user repeats the name of a topic or subject whose data is to be deleted.
func typedNameField(r *request, kind, name string) (*changeField, error) {
	if r.query.Has("confirm") {
		return nil, errorf(http.StatusBadRequest, "the name of the %s must be typed, and cannot be given in the URL", kind)
	}
	return &changeField{Name: "confirm", Label: "Name of the " + kind, Required: true, Hint: "Type " + human.Printable(name) + " to continue."}, nil
}

func checkTypedName(r *request, in changeInput, kind, name string) error {
	if in.text("confirm") != strings.TrimSpace(human.Printable(name)) || r.query.Has("confirm") {
		return fieldErrorf("confirm", "this is not the name of the %s", kind)
	}
	return nil
}

func deleteTopicForm(r *request, _ changeInput) (*changeForm, error) {
	t, err := targetTopic(r, "name")
	if err != nil {
		return nil, err
	}
	confirm, err := typedNameField(r, "topic", t.Name)
	if err != nil {
		return nil, err
	}
	form := &changeForm{Intro: "Deleting a topic deletes its records and the groups' offsets for it. It can be undone only while the topic is listed under Deleted topics."}
	return form.row(confirm), nil
}

func planDeleteTopic(r *request, in changeInput, earlier any) (*changePlan, error) {
	t, err := targetTopic(r, "name")
	if err != nil {
		return nil, err
	}
	if err := checkTypedName(r, in, "topic", t.Name); err != nil {
		return nil, err
	}
	old := fmt.Sprintf("%s, replication factor %d", plural(int64(t.Partitions), "partition"), t.ReplicationFactor)
	plan := &changePlan{
		Resource: "topic " + t.Name, Changes: []admin.Change{{Resource: "topic " + t.Name, Old: &old}},
		Command: r.changeCommand("gregor topics delete", []string{t.Name}), identity: t.ID, pinned: true,
		apply: func(ctx context.Context) (changeResult, error) {
			err := r.client.DeleteOutlinedTopic(ctx, t)
			r.session.client.ForgetTopic(t.Name)
			return changeResult{"Deleted topic " + t.Name + ".", "topics", "Open the topics"}, err
		},
	}
	if earlier != nil {
		return plan, nil
	}
	// The records and the groups of a busy topic change all the time, so they are facts and not old values.
	contents, err := r.client.PreviewDeleteTopics(r.ctx, t.Name)
	if err != nil {
		return nil, err
	}
	for _, c := range contents {
		plan.Facts = append(plan.Facts, changeFact{Name: "Contents", Value: *c.Old})
	}
	plan.moveClientsToFacts(contents)
	plan.addReaders(r, t.Name)
	if topic.IsBrokerState(t.Name) {
		plan.Warnings = append(plan.Warnings, "The brokers store their own state in this topic.")
	}
	plan.Warnings = append(plan.Warnings, "The records can be restored only within the grace period, if the cluster has one.")
	return plan, nil
}

func previewGroups(groups []admin.GroupSummary) string {
	const shown = 50
	var lines []string
	for _, g := range groups[:min(len(groups), shown)] {
		lines = append(lines, fmt.Sprintf("%s (%s)", shorten(200, g.Group.Group), cmp.Or(g.State, "state unknown")))
	}
	if len(groups) > shown {
		lines = append(lines, fmt.Sprintf("and %d more", len(groups)-shown))
	}
	return cmp.Or(strings.Join(lines, "\n"), "None that you may describe")
}
