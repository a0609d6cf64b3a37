package storage

import (
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/argparse"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/release"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// formatOptions are the options of the command format.
type formatOptions struct {
	config, clusterID, scram, ignoreFormatted, release, features *argparse.Option
	standalone, noControllers, controllers                       *argparse.Option
}

func newFormatOptions(p *argparse.Parser) *formatOptions {
	o := &formatOptions{
		config:          p.String(configHelp, "--config", "-c").Required(),
		clusterID:       p.String("the ID of the cluster, the same on all nodes; see random-uuid", "--cluster-id", "-t").Required(),
		scram:           p.String("create a user, as in 'SCRAM-SHA-256=[name=alice,password=secret]'; can be repeated", "--add-scram", "-S"),
		ignoreFormatted: p.Flag("skip directories that are already formatted", "--ignore-formatted", "-g"),
		release:         p.String("take the feature levels of a release such as 3.9; the default is the latest", "--release-version", "-r"),
		features:        p.String("set one feature, as feature=level; can be repeated", "--feature", "-f"),
		standalone:      p.Flag("make this controller the only voter of a new dynamic quorum", "--standalone", "-s"),
		noControllers:   p.Flag("prepare this node to join an existing dynamic quorum", "--no-initial-controllers", "-N"),
		controllers:     p.String("the voters of a new dynamic quorum, as id@host:port:directoryId,...; the same on all of them", "--initial-controllers", "-I"),
	}
	p.Exclusive(false, o.standalone, o.noControllers, o.controllers)
	return o
}

// run validates all options and directories before it writes anything.
func (o *formatOptions) run(env *tool.Env) error {
	n, err := readNode(o.config.Value())
	if err != nil {
		return err
	}
	if o.clusterID.Value() == "" {
		return tool.Terse("You must specify the cluster id.")
	}
	version, bootstrap, err := o.bootstrap(n)
	if err != nil {
		return err
	}
	meta := checkpoint.MetaProperties{Version: 1, ClusterID: o.clusterID.Value(), NodeID: n.id}
	empty, err := o.emptyDirs(env, n, meta)
	if err != nil {
		return err
	}
	if len(empty) == 0 {
		env.Println("All of the log directories are already formatted.")
		return nil
	}
	env.Printf("Bootstrap metadata: BootstrapMetadata(records=%s, metadataVersionLevel=%d, source=format command)\n", describeRecords(bootstrap.Records), version)
	name, _ := release.Name(version)
	for _, dir := range tool.HashOrder(empty, tool.StringHash) {
		var kind string
		kind, meta.DirectoryID = n.role(dir, bootstrap.Voters)
		env.Printf("Formatting %s directory %s with metadata.version %s.\n", kind, dir, name)
		if err := n.write(dir, meta, bootstrap); err != nil {
			return tool.Tersef("Error while writing meta.properties file %s: %v", dir, tool.AsException(err))
		}
	}
	return nil
}

// role describes the use of a directory, and returns the ID that it gets.
func (n *node) role(dir string, voters []metalog.VoterInfo) (string, uuid.UUID) {
	self := slices.IndexFunc(voters, func(v metalog.VoterInfo) bool { return v.NodeID == n.id })
	switch {
	case dir != n.metadataDir:
		return "data", newID()
	case voters == nil:
		return "metadata", newID()
	case self < 0:
		return "dynamic metadata", newID()
	}
	return "dynamic metadata voter", voters[self].DirectoryID
}

// write formats one directory. meta.properties comes last, so that a directory is unformatted again after a crash.
func (n *node) write(dir string, meta checkpoint.MetaProperties, bootstrap metalog.Bootstrap) error {
	now := time.Now()
	if err := vfs.MkdirAll(vfs.OS, dir, filemode.Dir); err != nil {
		return err
	}
	if dir == n.metadataDir && n.isController() {
		if err := metalog.Format(vfs.OS, dir, bootstrap, now.UnixMilli()); err != nil {
			return err
		}
	}
	return checkpoint.WriteMetaProperties(vfs.OS, metaPath(dir), meta, now)
}

// emptyDirs returns the directories that are not formatted. The others must belong to the wanted cluster and node.
func (o *formatOptions) emptyDirs(env *tool.Env, n *node, want checkpoint.MetaProperties) (empty []string, _ error) {
	var formatted, unreadable []string
	owners := map[uuid.UUID]string{}
	for _, dir := range n.dirs {
		m, err := checkpoint.ReadMetaProperties(vfs.OS, metaPath(dir))
		switch {
		case errors.Is(err, fs.ErrNotExist):
			empty = append(empty, dir)
			continue
		case err != nil:
			env.Errorln("ERROR " + err.Error())
			unreadable = append(unreadable, dir)
			continue
		case m.ClusterID != "" && m.ClusterID != want.ClusterID:
			return nil, tool.Throw(tool.RuntimeException, "Invalid cluster.id in: %s. Expected %s, but read %s", metaPath(dir), want.ClusterID, m.ClusterID)
		case m.NodeID != checkpoint.NoNode && m.NodeID != want.NodeID:
			return nil, tool.Throw(tool.RuntimeException, "Stored node id %d doesn't match previous node id %d in %s. If you moved your data, make sure your "+
				"configured node id matches. If you intend to create a new node, you should remove all data in your data directories.", m.NodeID, want.NodeID, metaPath(dir))
		case !m.DirectoryID.IsZero() && owners[m.DirectoryID] != "":
			return nil, tool.Throw(tool.RuntimeException, "Duplicate directory ID Optional[%s] found. It was the ID of %s, but also of %s", m.DirectoryID, owners[m.DirectoryID], dir)
		}
		owners[m.DirectoryID], formatted = dir, append(formatted, dir)
	}
	if len(formatted) > 0 && !o.ignoreFormatted.Given() {
		first := tool.HashOrderSized(formatted, tool.StringHash, len(formatted)*4/3+1)[0]
		return nil, tool.Tersef("Log directory %s is already formatted. Use --ignore-formatted to ignore this directory and format the others.", first)
	}
	for _, dir := range tool.HashOrder(unreadable, tool.StringHash) {
		env.Printf("I/O error trying to read log directory %s. Ignoring...\n", dir)
	}
	if len(unreadable) == len(n.dirs) {
		return nil, tool.Terse("No available log directories to format.")
	}
	return empty, nil
}
