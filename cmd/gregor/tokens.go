package main

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

func tokensCommand() *cobra.Command {
	f := newAdminFamily("tokens", "Create, list, renew and expire delegation tokens")
	f.Long = f.Short + `.

A delegation token lets a program authenticate as the token's owner for a limited time, without the
owner's password. The program uses SCRAM with the token ID as user name, the HMAC as password, and
tokenauth="true". These commands require authentication (--user or --command-config) by other means than a token.`
	var o admin.TokenOptions
	var period time.Duration
	var secrets bool
	create := f.add(&cobra.Command{
		Use: "create", Short: "Create a token and print its HMAC", Args: cobra.NoArgs,
		Example: "  gregor tokens create --renewer bob --lifetime 24h --command-config alice.properties",
	}, showToken(func(c *call) (*admin.Token, error) { return c.client.CreateToken(c.ctx, o) }))
	create.Flags().StringVar(&o.Owner, "owner", "", "`user` that the token authenticates as (default: the authenticated user)")
	create.Flags().StringArrayVar(&o.Renewers, "renewer", nil, "additional `user` who may renew and expire the token; can be repeated")
	create.Flags().DurationVar(&o.Lifetime, "lifetime", 0, "time after which the token cannot be renewed (default: delegation.token.max.lifetime.ms)")
	list := f.add(&cobra.Command{
		Use: "list [USER...]", Short: "List the tokens that you are authorized to describe", Args: cobra.ArbitraryArgs,
		Example: "  gregor tokens list --command-config alice.properties",
	}, show(render.Tokens, func(c *call) ([]admin.Token, error) { return c.client.ListTokens(c.ctx, secrets, c.args...) }))
	list.Flags().BoolVar(&secrets, "secrets", false, "print the HMACs, which are the passwords of the tokens")
	renew := f.add(&cobra.Command{
		Use: "renew ID", Short: "Extend the expiry time of a token", Args: cobra.ExactArgs(1),
		Example: "  gregor tokens renew 3rYxkBEWQ9uZk0y1bO7c2g --for 12h",
	}, showToken(func(c *call) (*admin.Token, error) { return c.client.RenewToken(c.ctx, c.args[0], period) }))
	renew.Flags().DurationVar(&period, "for", 0, "keep the token valid for this long from now (default: delegation.token.expiry.time.ms)")
	expire := f.add(&cobra.Command{
		Use: "expire ID", Short: "Expire a token", Args: cobra.ExactArgs(1),
		Example: "  gregor tokens expire 3rYxkBEWQ9uZk0y1bO7c2g",
	}, destructive(render.Changes, func(c *call) ([]admin.Change, error) { return c.client.PreviewExpireToken(c.ctx, c.args[0], period) },
		showToken(func(c *call) (*admin.Token, error) { return c.client.ExpireToken(c.ctx, c.args[0], period) })))
	expire.Flags().DurationVar(&period, "in", 0, "expire the token this long from now (default: immediately)")
	addChangeFlags(expire)
	return f.Command
}

// showToken is show for an operation on one token. It prints a list of one, so that all token commands have the same output.
func showToken(operation func(*call) (*admin.Token, error)) action {
	return show(render.Tokens, func(c *call) ([]admin.Token, error) {
		t, err := operation(c)
		if err != nil {
			return nil, err
		}
		return []admin.Token{*t}, nil
	})
}
