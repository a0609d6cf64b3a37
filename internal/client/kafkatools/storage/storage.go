// Package storage is kafka-storage. gregor formats empty directories by itself, but container images and scripts call
// this tool before they start a broker. Both gregor and Apache Kafka open the directories that it formats.
package storage

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/argparse"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/release"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const configHelp = "the node's server.properties"

// Main runs kafka-storage.
func Main(_ context.Context, env *tool.Env, args []string) int {
	p := argparse.New("kafka-storage", "Format and inspect the log directories of a node.")
	p.ReadArgs = readArgs
	info := p.Command("info", "show the log directories of this node, and their problems")
	infoConfig := info.String(configHelp, "--config", "-c").Required()
	format := p.Command("format", "prepare the log directories of this node for their first use")
	formatting := newFormatOptions(format)
	mapping := p.Command("version-mapping", "show the feature levels of a release")
	version := mapping.String("a release such as 3.9; the default is the latest", "--release-version", "-r")
	dependencies := p.Command("feature-dependencies", "show what a feature level requires")
	features := dependencies.String("feature=level; can be repeated", "--feature", "-f").Required()
	random := p.Command("random-uuid", "print a new cluster ID or directory ID")

	command, misuse := p.Parse(args)
	if misuse != nil {
		return misuse.Report(env.Stdout, env.Stderr)
	}
	var err error
	switch command {
	case info:
		return printInfo(env, infoConfig.Value())
	case format:
		err = formatting.run(env)
	case mapping:
		var text string
		text, err = release.Mapping(version.Optional())
		env.Printf("%s", text)
		err = asTerse(err)
	case dependencies:
		err = printDependencies(env, features.Values())
	case random:
		env.Println(newID().String())
	}
	if message, ok := errors.AsType[tool.Terse](err); ok {
		env.Errorln(message.Error())
		return 1
	}
	if err != nil {
		return env.Uncaught(err)
	}
	return 0
}

// asTerse reduces an exception to its message. It returns nil for nil.
func asTerse(err error) error {
	if err == nil {
		return nil
	}
	return tool.Terse(tool.Message(err))
}

// readArgs returns the lines of an @file argument.
func readArgs(file string) (lines []string, _ error) {
	text, err := textfile.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		lines = append(lines, strings.TrimSuffix(line, "\n"))
	}
	return lines, err
}

// newID returns a random ID without a hyphen, as Kafka's are.
func newID() uuid.UUID {
	for {
		if id := uuid.From(rand.Reader); !strings.Contains(id.String(), "-") {
			return id
		}
	}
}

func printDependencies(env *tool.Env, args []string) error {
	for _, arg := range args {
		_, text, ok := strings.Cut(arg, "=")
		name, level, err := release.ParseLevel(arg)
		switch f, known := release.Find(name); {
		case !ok:
			return tool.Tersef("Invalid feature format: %s. Expected format: 'feature=version' (e.g. 'group.version=1')", arg)
		case err != nil:
			return tool.Tersef("Invalid version format: %s for feature %s", strings.TrimSpace(text), name)
		case known && f.Check(level) != nil:
			return tool.Tersef("Feature level %d is not supported for feature %s", level, name)
		}
		if text, err = release.Dependencies(name, level); err != nil {
			return asTerse(err)
		}
		env.Printf("%s", text)
	}
	return nil
}

// A node is a parsed server.properties.
type node struct {
	*config.Broker
	id          int32
	metadataDir string
	dirs        []string // sorted, with metadataDir
}

// readNode reads a server.properties. It requires the keys that Kafka requires, because the directories are also for
// Kafka, and because gregor would choose a node ID only at its first startup.
func readNode(path string) (*node, error) {
	text, err := textfile.ReadFileBytes(path)
	if err != nil {
		return nil, err
	}
	c, _, err := config.Parse(bytes.NewReader(text), path, nil)
	if err != nil {
		return nil, tool.Throw(tool.ConfigException, "%v", err)
	}
	idKey := "node.id"
	if !c.IsSet(idKey) && c.IsSet("broker.id") {
		idKey = "broker.id"
	}
	for _, key := range []string{"process.roles", idKey, "controller.listener.names"} {
		if !c.IsSet(key) {
			return nil, tool.Throw(tool.ConfigException, `Missing required configuration "%s" which has no default value.`, key)
		}
	}
	n := &node{Broker: c, id: int32(c.Int(idKey)), metadataDir: c.String("metadata.log.dir")}
	dirs := c.LogDirs()
	switch {
	case n.id < 0:
		return nil, tool.Throw(tool.ConfigException, "Invalid value %d for configuration node.id: Value must be at least 0", n.id)
	case len(dirs) == 0:
		return nil, tool.IllegalArgument("requirement failed: At least one log directory must be defined via log.dirs or log.dir.")
	case n.metadataDir == "":
		n.metadataDir = dirs[0]
	}
	n.dirs = slices.Compact(slices.Sorted(slices.Values(slices.Concat(dirs, []string{n.metadataDir}))))
	return n, nil
}

func (n *node) isController() bool { return slices.Contains(n.List("process.roles"), "controller") }
