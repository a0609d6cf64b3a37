package console

import (
	"cmp"
	"context"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/registry/store"
)

// inheritLevel is the choice that removes a subject's own compatibility level.
const inheritLevel = "inherit"

// A levelTarget is the subject whose compatibility level is changed. The subject is empty for the default level.
type levelTarget struct {
	subject string
	subjectLevel
}

func (a registryAccess) levelTarget() (t levelTarget, err error) {
	if a.r.query.Has("name") {
		_, last, err := a.target()
		if err != nil {
			return t, err
		}
		t.subject = last.Subject // the level of an alias would have no effect
	}
	t.subjectLevel, err = a.level(a.r.ctx, t.subject)
	return t, a.failed("the compatibility level", err)
}

// field returns the choice of levels, with the current one selected.
func (t levelTarget) field() *changeField {
	field := &changeField{Name: "level", Label: "Level", Value: t.Level,
		Hint: "BACKWARD: a new schema can read the records of the latest version. FORWARD: the latest version can read the records " +
			"of a new schema. FULL: both. TRANSITIVE: the same for all versions. NONE: no check."}
	if t.subject != "" {
		field.Options = changeOptions(inheritLevel, "Inherit the default")
	}
	if t.Inherited {
		field.Value = inheritLevel
	}
	for _, level := range schemas.Levels {
		field.Options = append(field.Options, changeOption{Value: level, Label: level})
	}
	return field
}

func (l subjectLevel) text() string {
	if l.Inherited {
		return l.Level + " (inherited)"
	}
	return l.Level
}

func levelForm(r *request, _ changeInput) (*changeForm, error) {
	registry, err := r.writableRegistry()
	if err != nil {
		return nil, err
	}
	t, err := registry.levelTarget()
	form := &changeForm{Intro: "The level of this subject is " + t.text() + "."}
	if t.subject == "" {
		form.Intro = "The default level is " + t.Level + ". It applies to the subjects of the default context that have no level of their own."
	}
	return form.row(t.field()), err
}

func planLevel(r *request, registry registryAccess, in changeInput) (*changePlan, error) {
	t, err := registry.levelTarget()
	if err != nil {
		return nil, err
	}
	choice, err := in.choice("level", t.field().Options)
	if err != nil {
		return nil, err
	}
	if in.text("level") == "" || choice == t.field().Value {
		return nil, fieldErrorf("level", "the level is %s: choose another one", t.text())
	}
	plan, args := &changePlan{Resource: "subject " + t.subject}, []string{t.subject}
	if t.subject == "" {
		plan.Resource, args = "the schema registry", nil
	}
	next := subjectLevel{choice, choice == inheritLevel}
	if next.Inherited {
		// Reading the level of another context than the default one needs a permission that the change does not.
		inherited, _ := registry.level(r.ctx, store.Join(store.ContextOf(t.subject), ""))
		next.Level = cmp.Or(inherited.Level, "unknown")
	} else {
		plan.Command = r.changeCommand("gregor schemas compatibility", args, "--set", choice)
	}
	plan.Changes = []admin.Change{{Resource: "compatibility level", Old: new(t.text()), New: new(next.text())}}
	plan.Facts = []changeFact{{Name: "Effect", Value: "The level applies to new versions. Existing versions and records are not checked again."}}
	if next.Level == "NONE" {
		plan.Warnings = []string{"With NONE, producers can register schemas that break the consumers."}
	}
	plan.apply = func(ctx context.Context) (changeResult, error) {
		result := subjectResult(fmt.Sprintf("Set the compatibility level of %s to %s.", plan.Resource, next.text()), t.subject)
		if next.Inherited {
			return result, registry.InheritLevel(ctx, t.subject)
		}
		return result, registry.SetLevel(ctx, t.subject, choice)
	}
	return plan, nil
}
