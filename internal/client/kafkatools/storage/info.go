package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/vfs"
)

func metaPath(dir string) string { return filepath.Join(dir, checkpoint.MetaPropertyFile) }

// printInfo runs the command info, and returns the exit code.
func printInfo(env *tool.Env, configFile string) int {
	n, err := readNode(configFile)
	if err != nil {
		return env.Uncaught(err)
	}
	var found, problems []string
	var first *checkpoint.MetaProperties
	for _, dir := range n.dirs {
		dir = filepath.Clean(dir)
		if info, err := os.Stat(dir); err != nil {
			problems = append(problems, dir+" does not exist")
			continue
		} else if !info.IsDir() {
			problems = append(problems, dir+" is not a directory")
			continue
		}
		found = append(found, dir)
		switch m, err := checkpoint.ReadMetaProperties(vfs.OS, metaPath(dir)); {
		case errors.Is(err, fs.ErrNotExist):
			problems = append(problems, dir+" is not formatted.")
		case err != nil:
			problems = append(problems, fmt.Sprintf("Error loading %s: %v", metaPath(dir), err))
		case first == nil:
			first = &m
		case m.ClusterID != first.ClusterID:
			problems = append(problems, "Mismatched cluster IDs between storage directories.")
		case m.NodeID != first.NodeID:
			problems = append(problems, "Mismatched node IDs between storage directories.")
		}
	}
	printList(env, "Found log directory:", "Found log directories:", found)
	if first != nil {
		env.Printf("Found metadata: %s\n\n", describeMeta(first))
		if first.Version == 0 {
			problems = append(problems, "The kafka configuration file appears to be for a cluster in KRaft mode, but the directories are formatted for legacy mode.")
		}
	}
	printList(env, "Found problem:", "Found problems:", problems)
	return min(len(problems), 1)
}

func printList(env *tool.Env, singular, plural string, items []string) {
	if len(items) == 1 {
		plural = singular
	}
	if len(items) > 0 {
		env.Printf("%s\n  %s\n\n", plural, strings.Join(items, "\n  "))
	}
}

// describeMeta formats the keys of a meta.properties file as a sorted Java map.
func describeMeta(m *checkpoint.MetaProperties) string {
	var entries []string
	add := func(present bool, key string, value any) {
		if present {
			entries = append(entries, fmt.Sprint(key, "=", value))
		}
	}
	add(m.Version == 0 && m.NodeID != checkpoint.NoNode, "broker.id", m.NodeID)
	add(m.ClusterID != "", "cluster.id", m.ClusterID)
	add(!m.DirectoryID.IsZero(), "directory.id", m.DirectoryID)
	add(m.Version > 0, "node.id", m.NodeID)
	add(true, "version", m.Version)
	return "{" + strings.Join(entries, ", ") + "}"
}
