package console

import (
	"context"
	"errors"
	"slices"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// quotaFields returns a field for each kind of quota.
func quotaFields() []*changeField {
	return []*changeField{
		{Name: "producer_byte_rate", Label: "Producer byte rate", Hint: "Per second and broker, such as 10MB."},
		{Name: "consumer_byte_rate", Label: "Consumer byte rate", Hint: "Per second and broker, such as 10MB."},
		{Name: "request_percentage", Label: "Request percentage", Hint: "Of the time of one thread."},
		{Name: "controller_mutation_rate", Label: "Controller mutation rate", Hint: "Partitions per second."},
		{Name: "connection_creation_rate", Label: "Connection creation rate", Hint: "Per second; only for an IP address."},
	}
}

// enteredQuotaEntity returns the entity of the form, and the arguments that name it in a command.
func enteredQuotaEntity(in changeInput) (entity admin.QuotaEntity, args []string, _ error) {
	for _, kind := range admin.QuotaEntityTypes() {
		if name := in.exact(kind); len(name) > changeNameBytes {
			return nil, nil, fieldErrorf(kind, "longer than %d bytes", changeNameBytes)
		} else if name != "" {
			args = append(args, kind+":"+name)
		}
	}
	entity, _ = admin.CutQuotaEntity(args)
	switch {
	case len(entity) == 0:
		return nil, nil, fieldErrorf("user", "enter a user, a client ID or both, or an IP address")
	case len(entity) > 1 && in.exact("ip") != "":
		return nil, nil, fieldErrorf("ip", "a quota for an IP address cannot have a user or a client ID")
	}
	return entity, args, nil
}

func quotaForm(r *request, in changeInput) (*changeForm, error) {
	fields := quotaFields()
	remove := &changeField{Name: "remove", Label: "Quotas to remove", Multiple: true}
	if entity, _, err := enteredQuotaEntity(in); err == nil {
		current, _ := r.client.EntityQuotas(r.ctx, entity) // the preview reports any error
		for _, q := range current {
			remove.Options = append(remove.Options, changeOption{Value: q.Key, Label: q.Key + "=" + q.Text()})
			if i := slices.IndexFunc(fields, func(f *changeField) bool { return f.Name == q.Key }); i >= 0 {
				fields[i].Placeholder = q.Text()
			}
		}
	}
	form := &changeForm{Intro: "Name a user, a client ID or both, or an IP address; * is the default. A quota whose field is empty keeps its value."}
	form.row(&changeField{Name: "user", Label: "User"}, &changeField{Name: "client-id", Label: "Client ID"}, &changeField{Name: "ip", Label: "IP address"})
	form.row(fields[:2]...).row(fields[2:]...)
	if remove.Options != nil {
		form.row(remove)
	}
	return form, nil
}

func planQuotas(r *request, in changeInput, _ any) (*changePlan, error) {
	entity, args, err := enteredQuotaEntity(in)
	if err != nil {
		return nil, err
	}
	remove := slices.Compact(slices.Sorted(slices.Values(in["remove"])))
	var set []admin.QuotaValue
	var settings []string
	for _, f := range quotaFields() {
		if in.text(f.Name) == "" {
			continue
		}
		v, err := admin.ParseQuota(f.Name + "=" + shorten(100, in.text(f.Name)))
		switch {
		case err != nil || v.Value <= 0:
			return nil, fieldErrorf(f.Name, "invalid quota %.100q: want a positive number", in.text(f.Name))
		case slices.Contains(remove, f.Name):
			return nil, fieldErrorf(f.Name, "this quota is also selected for removal")
		}
		set, settings = append(set, v), append(settings, v.Key+"="+v.Text())
	}
	if len(set)+len(remove) == 0 {
		return nil, errors.New("there is nothing to change: enter a quota, or select one to remove")
	}
	validated, err := r.client.PlanQuotas(r.ctx, entity, set, remove)
	if err != nil {
		return nil, err
	}
	plan := &changePlan{Resource: "quotas of " + entity.String(), Changes: validated.Changes}
	plan.Command = r.setAndRemoveCommand("gregor quotas set", "gregor quotas remove", args, settings, remove)
	plan.apply = func(ctx context.Context) (changeResult, error) {
		err := r.client.AlterQuotas(ctx, validated)
		return changeResult{"Changed the quotas of " + entity.String() + ".", "quotas", "Open the quotas"}, err
	}
	return plan, nil
}
