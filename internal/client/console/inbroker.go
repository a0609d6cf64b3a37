package console

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/web"
)

// InBroker returns the console that a broker's gregor.console.* keys describe. It reads the schema files now, so that a
// bad one fails the startup.
func InBroker(node web.ConsoleNode) (web.Console, error) { return inBroker(node, "") }

// InDevBroker is InBroker for gregor serve --dev. A browser that a link has signed in stays signed in across restarts.
func InDevBroker(node web.ConsoleNode) (web.Console, error) {
	return inBroker(node, filepath.Join(node.Config().LogDirs()[0], checkpoint.ConsoleSignIns))
}

func inBroker(node web.ConsoleNode, signInFile string) (web.Console, error) {
	c := node.Config()
	o := Options{Node: node, SignInFile: signInFile, Logger: node.Logger(), Changes: c.Bool("gregor.console.changes.enable")}
	for _, name := range c.List("gregor.console.allowed.hosts") {
		if err := CheckAllowedHost(name); err != nil {
			return nil, fmt.Errorf("gregor.console.allowed.hosts: %w", err)
		}
	}
	o.AllowedHosts = allowedHosts(node)
	sources := decode.Sources{Files: c.List("gregor.console.schema.files"), RegistryURL: c.String("gregor.console.schema.registry.url")}
	if len(sources.Files) > 0 || sources.RegistryURL != "" {
		var err error
		if o.Schemas, err = decode.Open(sources); err != nil {
			return nil, fmt.Errorf("gregor.console.schema.files or gregor.console.schema.registry.url: %w", err)
		}
	}
	return New(o), nil
}

func allowedHosts(node web.ConsoleNode) []string {
	return slices.Concat(node.Config().List("gregor.console.allowed.hosts"), node.Hosts())
}
