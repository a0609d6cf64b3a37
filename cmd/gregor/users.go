package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

func usersCommand() *cobra.Command {
	f := newAdminFamily("users", "List, add and remove users for SCRAM authentication")
	f.Long = f.Short + `.

If a client fails with SASL_AUTHENTICATION_FAILED, check with "gregor users list" that its user has a
credential for the mechanism that it uses. The first user of a cluster comes from
"gregor serve --add-scram". gregor's own commands take --user, --tls and -X, or a file in --command-config.`
	var file string
	var iterations int32
	var endSessions, force bool
	mechanisms := mechanismFlag{scram.SHA256, scram.SHA512}
	add := &cobra.Command{
		Use: "add USER", Short: "Add a user, or change a user's password", Args: cobra.ExactArgs(1),
		Long: `Add a user, or change a user's password.

New connections need the new password at once. The connections that the old password has opened are closed
after the rollout time, which the command prints (gregor.sasl.password.rollout.ms, one hour by default).
If the old password has leaked, use --end-sessions. Setting the same password again changes nothing.`,
		Example: `  gregor users add alice
  gregor users add alice --password-file alice.txt
  pass show kafka/alice | gregor users add alice
  gregor users add alice --end-sessions`,
	}
	add.Flags().StringVar(&file, "password-file", "", "read the new password from the first line of this `file` (default: standard input, or a prompt on a terminal)")
	f.add(add, show(render.SetCredentials, func(c *call) ([]admin.Credential, error) {
		c.deadline.suspend()
		if file == "" && isTerminal(os.Stdin) {
			c.notice("choose the new password of " + human.Printable(c.args[0]))
		}
		password, err := readPassword(c.ctx, file, "Password: ", "Repeat password: ")
		c.deadline.resume()
		if err != nil || password == "" {
			return nil, cmp.Or(err, errors.New("the password is empty"))
		}
		if file != "" && givesAwayPassword(c, password) {
			return nil, usagef("%s has the password of --user, but here --password-file is the new password of %q; "+
				"name another file, or pass the new password on standard input", file, c.args[0])
		}
		if !force {
			if err := c.client.CheckSetPassword(c.ctx, c.args[0], security.Hide(password), mechanisms, endSessions); err != nil {
				return nil, offerForce(err)
			}
		}
		if endSessions {
			return c.client.SetPasswordAndEndSessions(c.ctx, c.args[0], security.Hide(password), mechanisms, iterations)
		}
		return c.client.SetPassword(c.ctx, c.args[0], security.Hide(password), mechanisms, iterations)
	}))
	beforeRun(add, func() error { // before the password is typed
		if !add.Flags().Changed("iterations") {
			return nil
		}
		return admin.CheckIterations(iterations)
	})
	add.Flags().Int32Var(&iterations, "iterations", 0, "SCRAM iteration count, from 4096 to 16384 (default: that of the old password, or 4096)")
	add.Flags().BoolVar(&endSessions, "end-sessions", false, "close the connections of the old password at once, and remove the user's delegation tokens")
	addUsersAddApp(f)
	addUsersDisconnect(f)
	remove := f.add(&cobra.Command{
		Use: "remove USER", Short: "Remove a user, close its connections and remove its delegation tokens; its ACLs remain", Args: cobra.ExactArgs(1),
		Example: "  gregor users remove alice",
	}, func(c *call) error {
		if !force {
			if err := c.client.CheckRemoveUser(c.ctx, c.args[0], mechanisms); err != nil {
				return offerForce(err)
			}
		}
		if warning := c.client.LastUserWarning(c.ctx, c.args[0], mechanisms); warning != "" {
			fmt.Fprintln(c.cmd.ErrOrStderr(), "warning:", warning)
		}
		return destructive(render.Changes, func(c *call) ([]admin.Change, error) {
			list, err := c.client.PreviewRemoveUser(c.ctx, c.args[0], mechanisms)
			shown := previewed(mechanisms, list, func(change admin.Change, m scram.Mechanism) bool { return strings.HasPrefix(*change.Old, m.String()) })
			if onlyTokens := list != nil && len(shown) == 0; !onlyTokens {
				mechanisms = shown
			}
			return list, err
		}, show(render.RemovedCredentials, func(c *call) ([]admin.Credential, error) { return c.client.RemoveUser(c.ctx, c.args[0], mechanisms) }))(c)
	})
	addChangeFlags(remove)
	add.Flags().Var(&mechanisms, "mechanism", "set the credential for this mechanism; a changed password also replaces that of the user's other credential")
	remove.Flags().Var(&mechanisms, "mechanism", "remove only the credential for this mechanism")
	for _, sub := range []*cobra.Command{add, remove} {
		sub.Flags().BoolVar(&force, "force", false, "make the change even if the nodes log in to each other as this user, which stops replication")
	}
	f.add(&cobra.Command{
		Use: "list [USER...]", Short: "List users and their SCRAM mechanisms", Args: cobra.ArbitraryArgs,
		Example: "  gregor users list",
	}, show(render.Users, func(c *call) ([]admin.Credential, error) { return c.client.ListUsers(c.ctx, c.args...) }))
	return f.Command
}

// offerForce adds the flag that overrides admin.ErrNodeUser to that error.
func offerForce(err error) error {
	if errors.Is(err, admin.ErrNodeUser) {
		return fmt.Errorf("%w, or add --force", err)
	}
	return err
}

// givesAwayPassword reports whether "users add" would give the password of --user to another user. That mistake is easy,
// because --password-file belongs to --user in all other commands.
func givesAwayPassword(c *call, password string) bool {
	own := c.brokers.Properties
	forAnother := c.cmd.Flag("user").Changed && c.args[0] != own[admin.UserKey]
	return forAnother && password == own[admin.PasswordKey]
}

type mechanismFlag []scram.Mechanism

func (f *mechanismFlag) Type() string   { return "name" }
func (f *mechanismFlag) String() string { return fmt.Sprint(*f) }

func (f *mechanismFlag) Set(name string) error {
	m, ok := scram.ParseMechanism(strings.ToUpper(name))
	if !ok {
		return errors.New("want SCRAM-SHA-256 or SCRAM-SHA-512")
	}
	*f = mechanismFlag{m}
	return nil
}
