package console

import (
	"context"
	"fmt"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

func deleteGroupForm(r *request, _ changeInput) (*changeForm, error) {
	if _, err := changeTarget(r, "id"); err != nil {
		return nil, err
	}
	return &changeForm{Intro: "Deleting a group deletes its offsets. Stop its consumers first. The preview lists the offsets.", Rows: [][]*changeField{}}, nil
}

// planDeleteGroup lists the offsets as old values, so that a group that has made progress since the preview is not deleted.
func planDeleteGroup(r *request, _ changeInput, _ any) (*changePlan, error) {
	id, err := changeTarget(r, "id")
	if err != nil {
		return nil, err
	}
	if err := r.client.FindCoordinators(r.ctx, id); err != nil {
		return nil, err
	}
	g, _, err := r.client.InspectGroup(r.ctx, id) // what may be incomplete is the lag
	if err != nil {
		return nil, err
	}
	if len(g.Members) > 0 {
		return nil, fmt.Errorf("group %.200q has %s: stop its consumers first", id, plural(int64(len(g.Members)), "member"))
	}
	plan := &changePlan{
		Resource: "group " + id, Changes: []admin.Change{{Resource: "group", Old: new(fmt.Sprintf("%s group without members", g.Type))}},
		Warnings: []string{"Consumers that use this group ID later start as a new group, so they may skip records or read them again."},
		Command:  r.changeCommand("gregor groups delete", []string{id}),
		apply: func(ctx context.Context) (changeResult, error) {
			_, err := r.client.DeleteGroups(ctx, id)
			return changeResult{"Deleted group " + id + ".", "groups", "Open the groups"}, err
		},
	}
	for _, p := range g.Partitions {
		if p.Committed >= 0 {
			name := topic.Partition{Topic: p.Topic, Partition: p.Partition}
			plan.Changes = append(plan.Changes, admin.Change{Resource: "offset of " + name.String(), Old: new(strconv.FormatInt(p.Committed, 10))})
		}
	}
	return plan, nil
}
