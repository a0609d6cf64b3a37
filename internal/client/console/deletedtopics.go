package console

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"sort"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

func deletedTopicsPage(r *request) (*page, error) {
	l, err := r.client.ListDeletedTopics(r.ctx)
	if errors.Is(err, admin.ErrNoUndelete) {
		l, err = &undeletion.Listing{Topics: []undeletion.Topic{}, Disabled: err.Error()}, nil
	}
	if err != nil {
		return nil, err
	}
	sort.SliceStable(l.Topics, func(i, j int) bool { return l.Topics[i].Deleted.After(l.Topics[j].Deleted) })
	rows, err := listing[undeletion.Topic]{noun: "deleted topics", columns: []column[undeletion.Topic]{
		{label: "Topic"}, {label: "Topic ID"}, {label: "Partitions", numeric: true}, {label: "Deleted"}, {label: "Kept until"},
	}}.apply(r, l.Topics)
	if err != nil {
		return nil, err
	}
	p := &page{template: "deleted-topics", Title: "Deleted topics", Parents: []link{{Label: "Topics", URL: "topics"}}, Data: l, View: rows}
	if l.Stale != "" {
		p.note("This list may be stale", errors.New(l.Stale))
	}
	return p, nil
}

func parentsOfDeletedTopic(*request) []link {
	return []link{{Label: "Topics", URL: "topics"}, {Label: "Deleted topics", URL: "deleted-topics"}}
}

// targetDeletedTopic returns the deleted topic that the URL names.
func targetDeletedTopic(r *request) (t undeletion.Topic, _ error) {
	name, err := changeTarget(r, "name")
	if err != nil {
		return t, err
	}
	var id uuid.UUID
	if text := r.query.Get("id"); text != "" {
		if id, err = uuid.Parse(text); err != nil {
			return t, errorf(http.StatusBadRequest, "the parameter \"id\" is not a topic ID")
		}
	}
	return r.client.FindDeletedTopic(r.ctx, name, id)
}

func undeleteTopicForm(r *request, _ changeInput) (*changeForm, error) {
	t, err := targetDeletedTopic(r)
	if err != nil {
		return nil, err
	}
	form := &changeForm{Intro: "The topic comes back with its records, its configs and the groups' offsets for it."}
	return form.row(&changeField{Name: "as", Label: "Name", Value: t.Name, Required: true, Hint: "Choose another name if a new topic has this one."}), nil
}

func planUndeleteTopic(r *request, in changeInput, _ any) (*changePlan, error) {
	t, err := targetDeletedTopic(r)
	if err != nil {
		return nil, err
	}
	name := cmp.Or(in.text("as"), t.Name)
	u, err := r.client.UndeleteTopic(r.ctx, t, admin.UndeleteOptions{As: name, ValidateOnly: true})
	if err != nil {
		return nil, err
	}
	flags := []string{"--id=" + t.ID.String()}
	if name != t.Name {
		flags = append(flags, "--as="+name)
	}
	contents := plural(int64(u.Partitions), "partition") + ", " + plural(u.Offsets, "offset")
	return &changePlan{
		Resource: "topic " + name, Changes: []admin.Change{{Resource: "topic " + name, New: &contents}}, Warnings: u.Warnings,
		Facts:   []changeFact{{Name: "Deleted topic", Value: t.Name}, {Name: "Deleted", Value: formatTime(t.Deleted)}},
		Command: r.changeCommand("gregor topics undelete", []string{t.Name}, flags...), identity: t.ID,
		apply: func(ctx context.Context) (changeResult, error) {
			_, err := r.client.UndeleteTopic(ctx, t, admin.UndeleteOptions{As: name})
			r.session.client.ForgetTopic(name)
			return changeResult{"Undeleted topic " + name + ".", topicURL(name), "Open the topic"}, err
		},
	}, nil
}
