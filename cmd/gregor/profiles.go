package main

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/profile"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

// profileDir returns the directory of the profiles, or "" if the user has no home directory.
func profileDir() string {
	if dir := os.Getenv("GREGOR_PROFILE_DIR"); dir != "" {
		return dir
	}
	dir, err := os.UserConfigDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, "gregor", "profiles")
}

func profilesCommand() *cobra.Command {
	family := &cobra.Command{
		Use: "profiles", Short: "Save the connection settings of clusters under names",
		Long: `Save the connection settings of clusters under names. Select a profile with --profile or GREGOR_PROFILE,
or make it the current one. GREGOR_PROFILE and the current profile apply only if neither --broker nor
GREGOR_BROKER names a cluster.

A profile holds addresses, the path of a client properties file, and the settings of --user, --password-file,
--tls and -X, but no secret. Profiles are stored in gregor/profiles in the user's configuration directory
(~/.config on Linux), or in GREGOR_PROFILE_DIR.`,
	}
	// add registers a command that prints the profiles as they are after its change.
	add := func(cmd *cobra.Command, change func(args []string) error) *cobra.Command {
		chosen := addOutputFlags(cmd)
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			if err := change(args); err != nil {
				return err
			}
			list, err := profile.List(profileDir())
			if err != nil {
				return err
			}
			return render.Write(cmd.OutOrStdout(), chosen.format, list, render.Profiles)
		}
		setExitCodes(cmd, "0 on success, 1 if the command failed, 2 for misuse.")
		family.AddCommand(cmd)
		return cmd
	}
	add(&cobra.Command{Use: "list", Short: "List the profiles", Args: cobra.NoArgs, Example: "  gregor profiles list"},
		func([]string) error { return nil })

	var p profile.Profile
	var replace bool
	create := add(&cobra.Command{
		Use: "add NAME", Short: "Save a profile", Args: cobra.ExactArgs(1),
		Example: "  gregor profiles add staging --broker b1.example:9092,b2.example:9092\n  gregor profiles add prod -b kafka.example:9093 --command-config admin.properties\n" +
			"  gregor profiles add cloud -b kafka.example:9093 --tls --user alice",
	}, func(args []string) (err error) {
		p.Name = args[0]
		if p.Brokers, err = admin.ParseAddresses(p.Brokers...); err != nil {
			return usageError{err}
		}
		return profile.Save(profileDir(), p, replace)
	})
	create.Flags().StringSliceVarP(&p.Brokers, "broker", "b", nil, "bootstrap servers, as a comma-separated list of `host:port`")
	addFlagAliases(create, "broker", "bootstrap-server", "bootstrap-servers", "brokers")
	create.Flags().StringVar(&p.CommandConfig, "command-config", "", "Kafka client properties `file` with the TLS and authentication settings")
	addSecurityFlags(create)
	beforeRun(create, func() (err error) {
		p.Properties, err = storableProperties(create)
		return err
	})
	create.Flags().BoolVar(&replace, "replace", false, "replace an existing profile of that name")
	create.MarkFlagsOneRequired("broker")

	var none bool
	use := add(&cobra.Command{
		Use: "use [PROFILE]", Short: "Make a profile the current one", Args: cobra.MaximumNArgs(1),
		Example: "  gregor profiles use staging\n  gregor profiles use --none",
	}, func(args []string) error {
		if none == (len(args) == 1) {
			return usagef("want either the name of a profile or --none")
		}
		return profile.Use(profileDir(), append(args, "")[0])
	})
	use.Flags().BoolVar(&none, "none", false, "use no profile unless a command names one")

	remove := &cobra.Command{Use: "remove PROFILE", Short: "Remove a profile", Args: cobra.ExactArgs(1), Example: "  gregor profiles remove staging"}
	add(remove, func(args []string) error {
		err := profile.Remove(profileDir(), args[0])
		if errors.Is(err, profile.ErrNotExist) && isSet(remove, "if-exists") {
			fmt.Fprintln(remove.ErrOrStderr(), "skipped:", err)
			return nil
		}
		return err
	})
	return family
}

// storableProperties returns the properties of the command line with absolute paths. It rejects secrets.
func storableProperties(cmd *cobra.Command) (admin.Properties, error) {
	p, err := propertiesOf(cmd)
	for key, value := range p {
		if admin.IsSecretProperty(key) {
			return nil, fmt.Errorf("a profile holds no secret such as %s; use --password-file or --command-config", key)
		}
		if admin.IsPathProperty(key) {
			_, missing := os.Stat(value)
			path, invalid := filepath.Abs(value)
			p[key], err = path, errors.Join(err, missing, invalid)
		}
	}
	return p, err
}

// withProfile returns the properties of a profile, overridden by the given ones. Another user does not get the profile's password.
func withProfile(p *profile.Profile, given admin.Properties) (admin.Properties, error) {
	all := admin.Properties{}
	for key, value := range p.Properties {
		if err := all.Set(key, value); err != nil {
			return nil, fmt.Errorf("profile %s: %w", p.Name, err)
		}
	}
	if user := given[admin.UserKey]; user != "" && user != all[admin.UserKey] {
		delete(all, admin.PasswordFileKey)
	}
	maps.Copy(all, given)
	return all, nil
}
