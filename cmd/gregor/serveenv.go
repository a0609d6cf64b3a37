package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/broker/envconfig"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/launch"
	"github.com/gregor-kafka/gregor/internal/support/properties"
)

// envFlags are the flags of gregor serve for the variables of Kafka's container images.
type envFlags struct{ read, printConfig bool }

func (e *envFlags) register(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&e.read, "env", false, "read the configuration from KAFKA_* variables, as the container images of Apache, Bitnami and Confluent do; flags override them")
	f.BoolVar(&e.printConfig, "print-config", false, "print the configuration that FILE, --env and --set result in, as a server.properties without secrets, and exit")
	cmd.MarkFlagsMutuallyExclusive("env", "cluster")
	for _, other := range []string{
		"cluster", "ephemeral", "ready-file", "data", "listen", "advertise", "http",
		"take-over-as-only-voter", "accept-metadata-loss", "rename-strays", "put-aside-strays",
	} {
		cmd.MarkFlagsMutuallyExclusive("print-config", other)
	}
}

// environment returns the value of gregor.Options.Environment.
func environment(read bool) []string {
	if !read {
		return nil
	}
	return append([]string{}, os.Environ()...)
}

// logLevel returns the level of the log. gregor's own flag and variable take precedence over that of the images.
func (e envFlags) logLevel(cmd *cobra.Command, level string) string {
	if !e.read || cmd.Flags().Changed("log-level") || os.Getenv(launch.LogLevelVariable) != "" {
		return level
	}
	return cmp.Or(envconfig.LogLevel(os.Getenv(envconfig.RootLevelVariable)), level)
}

// printConfig writes the configuration with which a node would start. It leaves the warnings to that startup.
func printConfig(out io.Writer, o gregor.Options, defaults []string) error {
	defaults = append(config.NodeDefaults(), defaults...)
	c, err := envconfig.Load(config.Input{Source: o.ConfigFile, Overrides: o.Set, Defaults: defaults}, o.Environment, o.ClusterID)
	if err != nil {
		return err
	}
	if err := c.Report.Err(); err != nil {
		return err
	}
	var text strings.Builder
	for _, s := range c.Report.Origins() {
		if s.Secret {
			fmt.Fprintf(&text, "# %s%s", properties.Escape(s.Key), envconfig.OmittedSecret)
		} else {
			fmt.Fprintf(&text, "%s=%s\n", s.Key, properties.Escape(s.Value))
		}
	}
	_, err = fmt.Fprint(out, text.String())
	return err
}
