package main

import (
	"errors"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// aclArgs is the usage of the arguments that admin.ParseBindings parses.
const aclArgs = " USER OPERATION[,...] cluster|TYPE:NAME[*]"

func aclsCommand() *cobra.Command {
	f := newAdminFamily("acls", "List, add and remove ACLs, and explain authorization decisions")
	f.Long = f.Short + `.

USER is a user name, a principal such as User:alice, or * for all users. The resource is cluster or
TYPE:NAME, such as topic:orders, group:billing or transactional-id:payments. A name that ends in * is
a prefix, and * alone matches every name. The brokers must set authorizer.class.name.`
	var o aclFlags
	f.add(&cobra.Command{
		Use: "add" + aclArgs, Short: "Add one ACL per operation", Args: cobra.ExactArgs(3),
		Example: `  gregor acls add alice read,write topic:orders
  gregor acls add alice read 'group:billing-*' --host 10.0.0.0/8
  gregor acls add '*' all topic:salaries --deny`,
	}, show(render.AddedACLs, forEach(o.bindings, func(c *call, b acl.Binding) (admin.ACL, error) {
		if err := admin.CheckNewACL(b); err != nil {
			return admin.ACL{}, usageError{err}
		}
		return admin.ACL{Binding: b}, c.client.AddACL(c.ctx, b)
	})))
	addChangeFlags(addACLsRemove(f, &o))
	for _, sub := range f.Commands() {
		sub.Flags().StringVar(&o.host, "host", acl.Wildcard, "client IP address or CIDR block that the ACL applies to")
		sub.Flags().BoolVar(&o.deny, "deny", false, "a Deny ACL instead of an Allow ACL; Deny takes precedence")
	}
	explain := f.add(&cobra.Command{
		Use: "explain" + aclArgs, Short: "Show whether an operation is authorized, and which ACL decides", Args: cobra.ExactArgs(3),
		Example: "  gregor acls explain alice describe,write topic:orders --host 10.1.2.3",
	}, o.explain)
	explain.Flags().StringVar(&o.host, "host", acl.Wildcard, "IP address of the client")
	addACLsList(f)
	return f.Command
}

type aclFlags struct {
	host string
	deny bool
}

// bindings returns the bindings that the arguments and flags describe.
func (o *aclFlags) bindings(c *call) ([]acl.Binding, error) {
	list, err := admin.ParseBindings(c.args[0], c.args[1], c.args[2])
	if err != nil {
		return nil, usageError{err}
	}
	for i := range list {
		list[i].Host, list[i].Permission = o.host, acl.Allow
		if o.deny {
			list[i].Permission = acl.Deny
		}
	}
	return list, nil
}

// forEach returns the operation that runs do for each binding. It continues after a failure.
func forEach[T any](bindings func(*call) ([]acl.Binding, error), do func(*call, acl.Binding) (T, error)) func(*call) ([]T, error) {
	return func(c *call) (results []T, _ error) {
		list, failures := bindings(c)
		for _, b := range list {
			result, err := do(c, b)
			failures = errors.Join(failures, err)
			if err == nil {
				results = append(results, result)
			}
		}
		return results, failures
	}
}

func addACLsRemove(f *adminFamily, o *aclFlags) *cobra.Command {
	var confirmed []acl.Binding // nil without a preview
	existing := func(c *call) ([]acl.Binding, error) {
		if confirmed != nil {
			return confirmed, nil
		}
		list, err := o.bindings(c)
		return c.client.AsWritten(c.ctx, c.args[0], list), err
	}
	return f.add(&cobra.Command{
		Use: "remove" + aclArgs, Short: "Remove the ACLs that match exactly", Args: cobra.ExactArgs(3),
		Example: "  gregor acls remove alice write topic:orders",
	}, destructive(render.Changes, func(c *call) ([]admin.Change, error) {
		list, err := existing(c)
		if err != nil {
			return nil, err
		}
		changes, err := c.client.PreviewRemoveACLs(c.ctx, list)
		confirmed = previewed(list, changes, func(change admin.Change, b acl.Binding) bool { return *change.Old == b.String() })
		return changes, err
	}, show(render.RemovedACLs, forEach(existing, func(c *call, b acl.Binding) (admin.ACL, error) {
		return admin.ACL{Binding: b}, c.client.RemoveACL(c.ctx, b)
	}))))
}

func (o *aclFlags) explain(c *call) error {
	decide := forEach(o.bindings, func(c *call, b acl.Binding) (*admin.ACLDecision, error) { return c.client.ExplainACL(c.ctx, b) })
	if !c.jsonFlag {
		return show(render.ACLDecisions, decide)(c)
	}
	list, err := decide(c)
	for _, decision := range list { // --json prints one object after another
		err = errors.Join(err, render.WriteJSON(c.out, decision))
	}
	return err
}

func addACLsList(f *adminFamily) {
	var asKafka bool
	cmd := f.add(&cobra.Command{
		Use: "list [USER...]", Short: "List all ACLs, or those that apply to the given users", Args: cobra.ArbitraryArgs,
		Example: "  gregor acls list alice\n  gregor acls list --as-kafka >acls.sh",
	}, func(c *call) error {
		text := render.ACLs
		if asKafka {
			text, c.format = render.ACLCommands, render.Text
		}
		return show(text, func(c *call) ([]admin.ACL, error) { return c.client.ListACLs(c.ctx, c.args...) })(c)
	})
	cmd.Flags().BoolVar(&asKafka, "as-kafka", false, "print the kafka-acls.sh commands that create the ACLs")
	cmd.MarkFlagsMutuallyExclusive("as-kafka", "output")
	cmd.MarkFlagsMutuallyExclusive("as-kafka", "json")
}

// addWiderAccessFlag adds the flag that every command has which copies or renames records.
func addWiderAccessFlag(f *pflag.FlagSet, value *bool) {
	f.BoolVar(value, acl.WiderAccessFlag, false, "copy records even if more clients could read them than before, or if that is unknown")
}
