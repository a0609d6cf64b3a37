package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/schemas"
)

// addRegistryFlags gives a command --schema-registry and --schema-registry-config.
func addRegistryFlags(cmd *cobra.Command, address, configFile *string) {
	cmd.Flags().StringVar(address, "schema-registry", "",
		"`URL` of a Confluent-compatible schema registry, which may contain user:password; without it, the cluster's built-in registry is used")
	cmd.Flags().StringVar(configFile, "schema-registry-config", "", "properties `file` for --schema-registry, with basic.auth.user.info, bearer.auth.token or ssl.* keys")
	bindEnvironment(cmd, "schema-registry", "GREGOR_SCHEMA_REGISTRY")
	bindEnvironment(cmd, "schema-registry-config", "GREGOR_SCHEMA_REGISTRY_CONFIG")
}

// checkRegistryFlags rejects flags of addRegistryFlags that would silently select the built-in registry.
func checkRegistryFlags(cmd *cobra.Command, address string) error {
	if address == "" && cmd.Flags().Changed("schema-registry-config") {
		return usagef("--schema-registry-config needs --schema-registry; the built-in registry is reached with --command-config")
	}
	return nil
}

// withRegistryAdvice adds what to do if the cluster has no registry.
func withRegistryAdvice(err error) error {
	if errors.Is(err, schemas.ErrNoRegistry) {
		return fmt.Errorf("%w\nstart the brokers with \"gregor serve --registry HOST:PORT\", or name another registry with --schema-registry", err)
	}
	return err
}
