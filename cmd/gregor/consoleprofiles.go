package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/profile"
	"github.com/gregor-kafka/gregor/internal/client/console"
	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/config"
)

// loadProfiles sets the name of the console's first cluster, and the further clusters that browsers can switch to.
func (c *consoleFlags) loadProfiles(cmd *cobra.Command) error {
	o := &c.options
	name, _ := cmd.Flags().GetString("profile")
	if p, _ := profile.Select(profileDir(), cmp.Or(name, os.Getenv("GREGOR_PROFILE"))); p != nil { // brokersOf reports one that is needed
		if addresses, _ := admin.ParseAddresses(p.Brokers...); slices.Equal(addresses, o.Brokers.Addresses) && p.CommandConfig == o.Brokers.ConfigFile &&
			p.Properties[admin.UserKey] == o.Brokers.Properties[admin.UserKey] {
			o.Profile = p.Name
		}
	}
	offered, err := c.offeredProfiles(cmd)
	if err != nil || len(offered) == 0 {
		return err
	}
	// A registry's schema IDs mean other schemas in another cluster, so the further clusters get only the files.
	schemas, err := decode.Open(decode.Sources{Files: c.schemas.Files})
	if err != nil {
		return err
	}
	for _, p := range offered {
		if p.Name == o.Profile {
			continue
		}
		brokers, err := furtherCluster(cmd.Context(), &p)
		switch {
		case err != nil && cmd.Flags().Changed("profiles"):
			return fmt.Errorf("profile %s: %w", p.Name, err)
		case err != nil:
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: skipping profile %s: %v\n", p.Name, err)
		default:
			o.Profiles = append(o.Profiles, console.Profile{
				Name: p.Name, Brokers: brokers,
				Changes: o.Changes && cmd.Flags().Changed("profiles"), Schemas: schemas,
			})
		}
	}
	return nil
}

// furtherCluster returns the settings of a profile. It does not use GREGOR_PASSWORD, which is meant for the first cluster.
func furtherCluster(ctx context.Context, p *profile.Profile) (admin.Brokers, error) {
	addresses, invalid := admin.ParseAddresses(p.Brokers...)
	properties, err := withProfile(p, nil)
	err = cmp.Or(invalid, err, loadPassword(ctx, properties, ""))
	if err == nil && properties[admin.UserKey] != "" && properties[admin.PasswordKey] == "" {
		err = errors.New("it has --user without --password-file")
	}
	return admin.Brokers{Addresses: addresses, ConfigFile: p.CommandConfig, Properties: properties}, err
}

// offeredProfiles returns the profiles of --profiles. Without that flag, it returns all profiles unless a flag or the
// environment selects a cluster, or other machines can reach the console. Its links may then go to users of only one cluster.
func (c *consoleFlags) offeredProfiles(cmd *cobra.Command) (list []profile.Profile, _ error) {
	if !cmd.Flags().Changed("profiles") {
		host, _, _ := net.SplitHostPort(cmp.Or(c.listen, defaultConsoleListen))
		if slices.ContainsFunc(append(securityFlags(), "broker", "profile", "command-config", "allowed-host"), cmd.Flags().Changed) ||
			!(config.Listener{Host: host}).Loopback() ||
			os.Getenv("GREGOR_BROKER")+os.Getenv("GREGOR_PROFILE")+os.Getenv("GREGOR_COMMAND_CONFIG") != "" {
			return nil, nil
		}
		list, err := profile.List(profileDir())
		if err != nil {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: skipping profiles: %v\n", err)
		}
		return list, nil
	}
	for _, name := range c.profiles {
		name = strings.TrimSpace(name)
		if name == "" || slices.ContainsFunc(list, func(p profile.Profile) bool { return p.Name == name }) {
			continue
		}
		p, err := profile.Select(profileDir(), name)
		if err != nil {
			return nil, fmt.Errorf("--profiles: %w", err)
		}
		list = append(list, *p)
	}
	return list, nil
}

func consoleMode(changes bool) string {
	if changes {
		return "changes allowed"
	}
	return "read-only"
}
