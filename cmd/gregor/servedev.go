package main

import (
	"net"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/broker/envconfig"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/vfs"
)

// The ports of --dev are those of Confluent's registry and of gregor console.
const devRegistryPort, devConsolePort = "8081", "9080"

const httpListenerKey = "gregor.http.listener"

// applyDev returns the defaults that --dev stands for. In the container image it also implies --env, unless the flags ask
// for a broker that only programs in the container use.
func (s *serveFlags) applyDev(cmd *cobra.Command) []string {
	if !s.dev {
		return nil
	}
	free := s.process.ephemeral || strings.HasSuffix(s.Listen, ":0")
	published := !free && !cmd.Flags().Changed("cluster") && envconfig.InImage(vfs.OS)
	if published && !cmd.Flags().Changed("env") {
		s.env.read = true
	}
	listener := func(key, port string) string {
		host := "127.0.0.1"
		if free {
			port = "0"
		} else if published && s.env.read { // a published port does not arrive on the loopback interface
			host = ""
		}
		return key + "=" + net.JoinHostPort(host, port)
	}
	return []string{
		listener(config.RegistryListenerKey, devRegistryPort), listener(httpListenerKey, devConsolePort),
		"gregor.console.changes.enable=true", "group.initial.rebalance.delay.ms=0",
	}
}
