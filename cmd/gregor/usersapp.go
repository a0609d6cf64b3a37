package main

import (
	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

func addUsersAddApp(f *adminFamily) {
	var app admin.Application
	cmd := f.add(&cobra.Command{
		Use: "add-app USER", Short: "Add an application's user and ACLs, and print its client settings", Args: cobra.ExactArgs(1),
		Long: `Add a user with a generated password, allow it to use the given resources, and print the settings for Java and
librdkafka. The settings name the listener and the certificate authority that this command uses.

A name that ends in * is a prefix. The application cannot create topics. An existing user is never changed.`,
		Example: `  gregor users add-app shop --write orders
  gregor users add-app billing --read orders --write 'billing.*' --transactional-id 'billing-*'`,
	}, show(render.AddedApplication, func(c *call) (*admin.AddedApplication, error) {
		app.User = c.args[0]
		if _, err := app.Bindings(); err != nil {
			return nil, usageError{err}
		}
		return c.client.AddApplication(c.ctx, c.brokers, app)
	}))
	flags := cmd.Flags()
	flags.StringSliceVar(&app.Writes, "write", nil, "`topics` that the application writes")
	flags.StringSliceVar(&app.Reads, "read", nil, "`topics` that the application reads")
	flags.StringSliceVar(&app.Groups, "group", nil, "its consumer `groups` (default with --read: the user's name)")
	flags.StringSliceVar(&app.TransactionalIDs, "transactional-id", nil, "its transactional `IDs`")
	cmd.MarkFlagsOneRequired("write", "read")
	beforeRun(cmd, func() error { return rejectEmptyFlags(cmd, "write", "read", "group", "transactional-id") })
}
