package main

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

func clientsCommand() *cobra.Command {
	var topic, principal, order string
	cmd := adminCommand(&cobra.Command{
		Use: "clients", Short: "Show who is connected, and who writes and reads each topic", Args: cobra.NoArgs,
		Long: `Show the clients of the cluster, with the topics that they write and read. The connections of one user, client ID,
address and library count as one client. A broker remembers a client for seven days, but not across its restart.

The command needs Describe on the cluster, and leaves out the topics that its user may not describe. -o json lists
all topics of each client. "gregor users disconnect" closes a user's connections.`,
		Example: `  gregor clients
  gregor clients --topic orders
  gregor clients --principal alice --sort seen`,
	}, show(render.Clients, func(c *call) (*admin.Clients, error) {
		list, err := c.client.ListClients(c.ctx, principal, topic)
		if err == nil {
			list.Sort(admin.ClientOrder(order))
		}
		return list, err
	}))
	f := cmd.Flags()
	f.StringVarP(&topic, "topic", "t", "", "show only the use of this `topic`")
	f.StringVar(&principal, "principal", "", "show only the clients of this `user`, such as alice or User:alice")
	f.StringVar(&order, "sort", string(admin.ByRate), "`order` of the clients: rate, seen or user")
	beforeRun(cmd, func() error {
		if !slices.Contains([]admin.ClientOrder{admin.ByRate, admin.BySeen, admin.ByUser}, admin.ClientOrder(order)) {
			return fmt.Errorf("--sort %q: want rate, seen or user", order)
		}
		return rejectEmptyFlags(cmd, "topic", "principal")
	})
	return cmd
}

func addUsersDisconnect(f *adminFamily) {
	f.add(&cobra.Command{
		Use: "disconnect USER", Short: "Close a user's connections to the brokers", Args: cobra.ExactArgs(1),
		Long: `Close a user's connections to the brokers, however it has logged in. The connections between nodes stay open.

Clients connect again by themselves. To keep them out, first remove the user or its ACLs, or revoke its access at the
identity provider. The command needs Alter on the cluster.`,
		Example: "  gregor users disconnect alice",
	}, show(render.Disconnection, func(c *call) (*admin.Disconnection, error) {
		return c.client.DisconnectUser(c.ctx, c.args[0])
	}))
}
