package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// aclOptions returns the values of an enumeration from first to last.
func aclOptions[W acl.Word](first, last W) (list []changeOption) {
	for w := first; w <= last; w++ {
		list = append(list, changeOption{Value: w.String(), Label: w.String()})
	}
	return list
}

// aclField parses the value of a field as an enumeration.
func aclField[W acl.Word](field, text string, ifEmpty W) (W, error) {
	w, err := acl.Parse[W](shorten(100, cmp.Or(text, ifEmpty.String())))
	return w, blameField(field, err)
}

func aclForm(*request, changeInput) (*changeForm, error) {
	return new(changeForm).
		row(&changeField{Name: "principal", Label: "Principal", Required: true, Hint: "User:alice, or User:* for all users."},
			&changeField{Name: "host", Label: "Host", Value: acl.Wildcard, Hint: "IP address, CIDR block or *."},
			&changeField{Name: "permission", Label: "Permission", Options: changeOptions("Allow", "Allow", "Deny", "Deny")}).
		row(&changeField{Name: "resourceType", Label: "Resource type", Options: aclOptions(acl.Topic, acl.User)},
			&changeField{Name: "resourceName", Label: "Resource name", Hint: "* for all; empty for the cluster."},
			&changeField{Name: "patternType", Label: "Pattern type", Options: aclOptions(acl.Literal, acl.Prefixed)}).
		row(&changeField{Name: "operation", Label: "Operations", Multiple: true, Options: aclOptions(acl.All, acl.TwoPhaseCommit)}), nil
}

// enteredACLs returns one binding for each operation of the form. Names are not trimmed, so that any ACL can be removed.
func enteredACLs(in changeInput) (list []acl.Binding, _ error) {
	b := acl.Binding{Principal: security.Principal(in.exact("principal")), Host: cmp.Or(in.exact("host"), acl.Wildcard)}
	var badType, badKind, badPermission error
	b.Type, badType = aclField("resourceType", in.text("resourceType"), acl.Topic)
	b.Kind, badKind = aclField("patternType", in.text("patternType"), acl.Literal)
	b.Permission, badPermission = aclField("permission", in.text("permission"), acl.Allow)
	if b.Name = in.exact("resourceName"); b.Type == acl.Cluster && b.Name == "" {
		b.Name = acl.ClusterName
	}
	switch err := cmp.Or(badType, badKind, badPermission); {
	case err != nil:
		return nil, err
	case b.Principal == "":
		return nil, fieldErrorf("principal", "enter a principal, such as User:alice")
	case b.Name == "":
		return nil, fieldErrorf("resourceName", "enter a name, or * for all resources of the type")
	case b.Kind == acl.Match:
		return nil, fieldErrorf("patternType", "want Literal or Prefixed")
	case len(in["operation"]) == 0:
		return nil, fieldErrorf("operation", "select at least one operation")
	case !strings.Contains(string(b.Principal), ":"):
		b.Principal = security.User(string(b.Principal))
	}
	for _, text := range in["operation"] {
		var err error
		if b.Operation, err = aclField("operation", text, acl.Operation(0)); err != nil {
			return nil, err
		}
		if !slices.Contains(list, b) {
			list = append(list, b)
		}
	}
	return list, nil
}

func planAddACLs(r *request, in changeInput, _ any) (*changePlan, error) {
	list, err := enteredACLs(in)
	if err != nil {
		return nil, err
	}
	b := list[0]
	if !acl.CanMatch(b.Host) {
		return nil, fieldErrorf("host", "%.100q would match no client: want an IP address, a CIDR block or *", b.Host)
	}
	changes, err := r.client.PreviewAddACLs(r.ctx, list)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(changes, func(c admin.Change) bool { return c.Old == nil }) {
		return nil, errors.New("there is nothing to add, because these ACLs exist")
	}
	plan := aclPlan(r, list, changes, true)
	if b.Kind == acl.Literal && b.Name != acl.Wildcard && strings.HasSuffix(b.Name, acl.Wildcard) || b.Kind == acl.Prefixed && strings.Contains(b.Name, acl.Wildcard) {
		plan.Warnings = append(plan.Warnings, "The * in this name is not a wildcard. To match a prefix, leave it out and choose the pattern type Prefixed.")
	}
	if kind, _ := b.Principal.Split(); kind != "User" && strings.EqualFold(kind, "User") {
		plan.Warnings = append(plan.Warnings, "Principal types are case-sensitive. The type of a user is User.")
	}
	return plan, nil
}

func planRemoveACLs(r *request, in changeInput, _ any) (*changePlan, error) {
	list, err := enteredACLs(in)
	if err != nil {
		return nil, err
	}
	changes, err := r.client.PreviewRemoveACLs(r.ctx, list)
	if err != nil {
		return nil, err
	}
	plan := aclPlan(r, list, changes, false)
	plan.moveClientsToFacts(changes)
	return plan, nil
}

// aclPlan plans to add or remove bindings that differ only in their operations.
func aclPlan(r *request, list []acl.Binding, changes []admin.Change, add bool) *changePlan {
	command, done, send := "gregor acls remove", "Removed", r.client.RemoveACL
	if add {
		command, done, send = "gregor acls add", "Added", r.client.AddACL
	}
	b := list[0]
	return &changePlan{
		Resource: fmt.Sprintf("ACLs of %s on %v %s", b.Principal, b.Type, b.Name), Changes: changes, Command: aclCommand(r, command, list),
		apply: func(ctx context.Context) (changeResult, error) {
			for i, b := range list {
				if err := send(ctx, b); err != nil && i > 0 {
					return changeResult{}, fmt.Errorf("only the first %d of %d ACLs were %s: %w", i, len(list), strings.ToLower(done), err)
				} else if err != nil {
					return changeResult{}, err
				}
			}
			return changeResult{done + " " + plural(int64(len(list)), "ACL") + ".", urlOf("acls", "q", b.Principal), "Open the ACLs"}, nil
		},
	}
}

// aclCommand returns the command for some bindings, or "" if its syntax cannot express them.
func aclCommand(r *request, command string, list []acl.Binding) string {
	b := list[0]
	var operations, flags []string
	for _, b := range list {
		operations = append(operations, strings.ToLower(b.Operation.String()))
	}
	resource := strings.ToLower(b.Type.String())
	if b.Type != acl.Cluster {
		resource += ":" + b.Name
	}
	if b.Kind == acl.Prefixed {
		resource += acl.Wildcard
	}
	if parsed, err := admin.ParseBindings(string(b.Principal), operations[0], resource); err != nil || parsed[0].Pattern != b.Pattern || parsed[0].Principal != b.Principal {
		return ""
	}
	if b.Host != acl.Wildcard {
		flags = append(flags, "--host", b.Host)
	}
	if b.Permission == acl.Deny {
		flags = append(flags, "--deny")
	}
	return r.changeCommand(command, []string{string(b.Principal), strings.Join(operations, ","), resource}, flags...)
}
