package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/profile"
)

// addBrokerFlags gives a command --broker, --command-config, --profile, --tunnel and the security flags. It sets *brokers before
// the command runs.
func addBrokerFlags(cmd *cobra.Command, brokers *admin.Brokers) {
	addOptionalBrokerFlags(cmd, brokers, func() bool { return false })
}

// addOptionalBrokerFlags is addBrokerFlags for a command that does not connect to the cluster if local returns true.
func addOptionalBrokerFlags(cmd *cobra.Command, brokers *admin.Brokers, local func() bool) {
	cmd.Flags().StringSliceP("broker", "b", nil,
		"bootstrap servers, as a comma-separated list of `host:port` (environment: GREGOR_BROKER)")
	cmd.Flag("broker").DefValue = cmp.Or(os.Getenv("GREGOR_BROKER"), defaultListen) // for the help; brokersOf decides
	addFlagAliases(cmd, "broker", "bootstrap-server", "bootstrap-servers", "brokers", "broker-list")
	addCommandConfigFlag(cmd, new(string))
	cmd.Flags().String("profile", "", "connect as this `profile` says; see \"gregor profiles\" (environment: GREGOR_PROFILE)")
	cmd.Flags().Bool("tunnel", false, "send everything to the address of --broker, not to the advertised one; for a cluster with one broker")
	addSecurityFlags(cmd)
	beforeRun(cmd, func() error {
		b, err := brokersOf(cmd)
		brokers.Addresses, brokers.ConfigFile, brokers.Properties, brokers.Tunnel = b.Addresses, b.ConfigFile, b.Properties, b.Tunnel
		switch {
		case err != nil:
			return err
		case local():
			return rejectSecurityFlags(cmd)
		}
		return askForPassword(cmd, b.Properties)
	})
}

func addCommandConfigFlag(cmd *cobra.Command, file *string) {
	cmd.Flags().StringVar(file, "command-config", os.Getenv("GREGOR_COMMAND_CONFIG"),
		"Kafka client properties `file` with the TLS and authentication settings (environment: GREGOR_COMMAND_CONFIG)")
}

// brokersOf decides which cluster a command connects to. A flag takes precedence over --profile, --profile over the
// environment, and the environment over the current profile. A profile that --profile does not name applies only if
// nothing else names a broker, so that its credentials never go to another cluster.
func brokersOf(cmd *cobra.Command) (b admin.Brokers, err error) {
	b.Properties, err = propertiesOf(cmd)
	if err != nil {
		return b, err
	}
	flags := cmd.Flags()
	b.Addresses, _ = flags.GetStringSlice("broker")
	b.ConfigFile, _ = flags.GetString("command-config")
	b.Tunnel, _ = flags.GetBool("tunnel")
	name, _ := flags.GetString("profile")
	if flags.Changed("broker") && len(b.Addresses) == 0 || flags.Changed("profile") && name == "" {
		return b, errors.New("--broker or --profile is empty: give a value, or leave the flag out")
	}
	if variable := os.Getenv("GREGOR_BROKER"); name == "" && len(b.Addresses) == 0 && variable != "" {
		b.Addresses = []string{variable}
	}
	if name != "" || len(b.Addresses) == 0 {
		p, err := profile.Select(profileDir(), cmp.Or(name, os.Getenv("GREGOR_PROFILE")))
		if err != nil {
			return b, err
		}
		if p != nil && len(b.Addresses) == 0 {
			b.Addresses = p.Brokers
		}
		if p != nil && !flags.Changed("command-config") && (name != "" || b.ConfigFile == "") {
			b.ConfigFile = p.CommandConfig
		}
		if p != nil {
			b.Properties, err = withProfile(p, b.Properties)
			err = cmp.Or(err, checkProfileFile(p, b.ConfigFile))
		}
		if err != nil {
			return b, err
		}
	}
	if len(b.Addresses) == 0 {
		b.Addresses = []string{defaultListen}
	}
	b.Addresses, err = admin.ParseAddresses(b.Addresses...)
	if err == nil && b.Tunnel && len(b.Addresses) > 1 {
		err = fmt.Errorf("--tunnel needs one address, but --broker has %d", len(b.Addresses))
	}
	return b, err
}

// checkProfileFile rejects a client properties file if combining it with a profile's properties could turn off TLS: the file would
// replace the one that they rely on, or they would override its protocol.
func checkProfileFile(p *profile.Profile, file string) error {
	conflicts := len(p.Properties) > 0 && p.CommandConfig != "" || strings.HasSuffix(p.Properties["security.protocol"], "PLAINTEXT")
	if !conflicts || file == p.CommandConfig || sameFile(file, p.CommandConfig) {
		return nil
	}
	return fmt.Errorf("the security settings of profile %s cannot be combined with %q; leave out --command-config and "+
		"GREGOR_COMMAND_CONFIG, or use --broker instead of the profile", p.Name, file)
}

// clusterIsSelected reports whether the environment or the current profile names a cluster. A profile that cannot be read counts,
// so that brokersOf reports it.
func clusterIsSelected() bool {
	if os.Getenv("GREGOR_BROKER") != "" {
		return true
	}
	p, err := profile.Select(profileDir(), os.Getenv("GREGOR_PROFILE"))
	return p != nil || err != nil
}
