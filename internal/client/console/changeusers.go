package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

func mechanismOptions() []changeOption {
	return changeOptions("both", "Both", scram.SHA256.String(), scram.SHA256.String(), scram.SHA512.String(), scram.SHA512.String())
}

// userForm starts a form with the fields that name a user's credentials.
func userForm(intro string) *changeForm {
	return (&changeForm{Intro: intro}).row(&changeField{Name: "user", Label: "User", Required: true},
		&changeField{Name: "mechanism", Label: "SCRAM mechanism", Options: mechanismOptions()})
}

// A userSelection is what the fields of userForm name.
type userSelection struct {
	name       string // not trimmed, so that any user can be removed
	mechanisms []scram.Mechanism
	flags      []string // select the mechanisms in a command
}

func enteredUser(in changeInput) (u userSelection, _ error) {
	if u.name = in.exact("user"); u.name == "" || len(u.name) > changeNameBytes {
		return u, fieldErrorf("user", "enter a name of at most %d bytes", changeNameBytes)
	}
	choice, err := in.choice("mechanism", mechanismOptions())
	u.mechanisms = []scram.Mechanism{scram.SHA256, scram.SHA512}
	if m, ok := scram.ParseMechanism(choice); ok {
		u.mechanisms, u.flags = []scram.Mechanism{m}, []string{"--mechanism", choice}
	}
	return u, err
}

func (u userSelection) has(mechanism string) bool {
	return slices.ContainsFunc(u.mechanisms, func(m scram.Mechanism) bool { return m.String() == mechanism })
}

// sessionWarnings returns a warning if a change replaces or deletes the credential of the console's own session.
func (u userSelection) sessionWarnings(r *request) []string {
	if own := r.brokers.Credentials; own != nil && !own.DelegationToken && own.User == u.name && u.has(own.Mechanism) {
		return []string{"You are signed in with this credential, so your session will end."}
	}
	return nil
}

func setUserForm(r *request, _ changeInput) (*changeForm, error) {
	if err := checkNoPasswordInURL(r); err != nil {
		return nil, err
	}
	return userForm("Add a SCRAM user, or replace a user's password.").
		row(&changeField{Name: "password", Label: "Password", Required: true, Secret: true},
			&changeField{Name: "repeat", Label: "Repeat the password", Required: true, Secret: true}).
		row(&changeField{Name: "iterations", Label: "Iterations", Numeric: true, Placeholder: strconv.Itoa(scram.IterationsMin),
			Hint: fmt.Sprintf("From %d to %d.", scram.IterationsMin, scram.IterationsMax)}), nil
}

func checkNoPasswordInURL(r *request) error {
	if r.query.Has("password") || r.query.Has("repeat") {
		return errorf(http.StatusBadRequest, "a password must be posted, because URLs end up in logs")
	}
	return nil
}

func planSetUser(r *request, in changeInput, _ any) (*changePlan, error) {
	u, badUser := enteredUser(in)
	iterations, badIterations := in.number("iterations", scram.IterationsMin, scram.IterationsMax, scram.IterationsMin)
	password := in.exact("password")
	switch err := cmp.Or(checkNoPasswordInURL(r), badUser, badIterations); {
	case err != nil:
		return nil, err
	case password == "" || len(password) > changeNameBytes || strings.ContainsFunc(password, unicode.IsControl):
		return nil, fieldErrorf("password", "enter a password of at most %d bytes, without control characters", changeNameBytes)
	case password != in.exact("repeat"):
		return nil, fieldErrorf("repeat", "the passwords differ")
	}
	existing, err := r.client.ListUsers(r.ctx, u.name)
	if err != nil && !errors.Is(err, kerr.ResourceNotFound) {
		return nil, err
	}
	if err := r.client.CheckSetPassword(r.ctx, u.name, security.Hide(password), u.mechanisms, false); err != nil {
		return nil, blameField("user", err)
	}
	if iterations != scram.IterationsMin {
		u.flags = append(u.flags, "--iterations", strconv.FormatInt(iterations, 10))
	}
	plan := &changePlan{
		Resource: "user " + u.name, Warnings: u.sessionWarnings(r), Command: r.changeCommand("gregor users add", []string{u.name}, u.flags...),
		apply: func(ctx context.Context) (changeResult, error) {
			set, err := r.client.SetPassword(ctx, u.name, security.Hide(password), u.mechanisms, int32(iterations))
			if err != nil && len(set) > 0 {
				err = fmt.Errorf("the password was set only for %s: %w", set[0].Mechanism, err)
			}
			var text strings.Builder
			text.WriteString("Set the password of user " + u.name + ".")
			for _, credential := range set {
				if effect := credential.Effect(); effect != "" {
					text.WriteString(" " + credential.Mechanism + ": " + effect + ".")
				}
			}
			return changeResult{text.String(), "users", "Open the users"}, err
		},
	}
	for _, m := range u.mechanisms {
		change := admin.Change{Resource: m.String(), New: new(fmt.Sprintf("new password, %d iterations", iterations))}
		if i := slices.IndexFunc(existing, func(c admin.Credential) bool { return c.Mechanism == m.String() }); i >= 0 {
			change.Old = new(fmt.Sprintf("password, %d iterations", existing[i].Iterations))
		}
		plan.Changes = append(plan.Changes, change)
	}
	for _, c := range existing {
		switch {
		case u.has(c.Mechanism):
		case len(existing) > 1:
			plan.Warnings = append(plan.Warnings, "A changed password also replaces the one for "+c.Mechanism+".")
		default:
			plan.Warnings = append(plan.Warnings, "The user keeps the old password for "+c.Mechanism+".")
		}
	}
	if u.name != strings.TrimSpace(u.name) || strings.HasPrefix(u.name, "User:") {
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("Clients must send exactly the name %.200q.", u.name))
	}
	return plan, nil
}

func removeUserForm(*request, changeInput) (*changeForm, error) {
	return userForm("Remove a user's SCRAM credentials. That closes their connections, and the last one also removes the user's delegation tokens. ACLs and quotas remain."), nil
}

func planRemoveUser(r *request, in changeInput, _ any) (*changePlan, error) {
	u, err := enteredUser(in)
	if err != nil {
		return nil, err
	}
	changes, err := r.client.PreviewRemoveUser(r.ctx, u.name, u.mechanisms)
	if err == nil {
		err = r.client.CheckRemoveUser(r.ctx, u.name, u.mechanisms)
	}
	if err != nil {
		return nil, blameField("user", err)
	}
	plan := &changePlan{
		Resource: "user " + u.name, Changes: changes, Warnings: u.sessionWarnings(r),
		Command: r.changeCommand("gregor users remove", []string{u.name}, u.flags...),
		apply: func(ctx context.Context) (changeResult, error) {
			removed, err := r.client.RemoveUser(ctx, u.name, u.mechanisms)
			if err != nil && len(removed) > 0 {
				err = fmt.Errorf("only the credential for %s was removed: %w", removed[0].Mechanism, err)
			}
			if len(removed) == 1 && removed[0].OnlyTokens {
				return changeResult{"Removed the delegation tokens of user " + u.name + ".", "users", "Open the users"}, err
			}
			return changeResult{fmt.Sprintf("Removed %s of user %s.", plural(int64(len(removed)), "credential"), u.name), "users", "Open the users"}, err
		},
	}
	plan.moveClientsToFacts(changes)
	if warning := r.client.LastUserWarning(r.ctx, u.name, u.mechanisms); warning != "" {
		plan.Warnings = append(plan.Warnings, warning)
	}
	return plan, nil
}
