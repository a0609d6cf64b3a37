package envconfig

import (
	"cmp"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
)

const (
	imageDataDir   = "/var/lib/kafka/data"
	metadataLogDir = "__cluster_metadata-0"

	// besideDataDir replaces imageDataDir for a volume at a parent directory. The container engine mounts an anonymous volume
	// at imageDataDir, which hides that part of the user's volume, and is lost with the container.
	besideDataDir = "/var/lib/kafka/gregor"
)

// imageDataDirs lists the data directories of the images. The image's own is last, because it is always a volume.
func imageDataDirs() []string {
	return []string{"/bitnami/kafka/data", "/tmp/kraft-combined-logs", "/tmp/kafka-logs", imageDataDir}
}

// logDirsKey returns the key that names the log directories, or "" if neither is set.
func (t *translation) logDirsKey() string {
	for _, key := range []string{"log.dirs", "log.dir"} {
		if _, ok := t.lookup(key); ok {
			return key
		}
	}
	return ""
}

// dataDirs returns the log directories, with the one that holds the metadata log first.
func (t *translation) dataDirs() []string {
	dirs := []string{config.DefaultDataDir}
	if key := t.logDirsKey(); key != "" {
		dirs = t.list(key)
	}
	return slices.Concat(t.list("metadata.log.dir"), dirs)
}

// holdsData reports whether a node has used or formatted a directory. An unreadable one may hold data, so it counts.
func (t *translation) holdsData(dir string) bool {
	return slices.ContainsFunc([]string{checkpoint.MetaPropertyFile, metadataLogDir, "replication-offset-checkpoint"}, func(name string) bool {
		_, err := t.fs.Stat(path.Join(dir, name))
		return err == nil || errors.Is(err, fs.ErrPermission)
	})
}

// chooseDataDir sets log.dirs in the image, unless it is set, and checks that the node does not miss a volume.
func (t *translation) chooseDataDir() {
	key := t.logDirsKey()
	if _, overridden := t.overrides[key]; !overridden {
		t.logDirsSource = t.settings[key].Source
	}
	if t.inImage {
		mounted := t.readMounts()
		if key == "" {
			t.set("log.dirs", t.findDataDir(mounted), "")
		} else if t.namesOnlyImageDataDir() && t.belongsBeside(mounted) {
			t.report(config.SeverityInfo, t.logDirsSource, "using %s, because an anonymous volume can hide %s", besideDataDir, imageDataDir)
			t.set("log.dirs", besideDataDir, "")
		} else if key == "log.dir" && t.logDirsSource != "" {
			t.checkLogDir(mounted)
		}
		t.checkVolumes(mounted)
	}
	t.rejectZooKeeperData()
}

// namesOnlyImageDataDir reports whether a variable sets the data directory to the image's default.
func (t *translation) namesOnlyImageDataDir() bool {
	dirs := t.dataDirs()
	return t.logDirsSource != "" && len(dirs) == 1 && path.Clean(dirs[0]) == imageDataDir
}

// belongsBeside reports whether the data that is meant for imageDataDir belongs into besideDataDir. Existing data stays
// where it is.
func (t *translation) belongsBeside(mounted mounts) bool {
	if t.holdsData(imageDataDir) {
		return false
	}
	return t.holdsData(besideDataDir) || mounted.hidesVolume(imageDataDir)
}

// findDataDir returns the directory that holds data, or else the one that is on a volume.
func (t *translation) findDataDir(mounted mounts) string {
	// A volume that was mounted at a parent directory, or in Bitnami's image, may now be mounted at imageDataDir.
	places := append(imageDataDirs(), besideDataDir, imageDataDir+"/gregor", imageDataDir+"/data")
	used := slices.DeleteFunc(places, func(dir string) bool { return !t.holdsData(dir) })
	if len(used) > 1 {
		t.fail(t.variableOf("log.dirs"), "several directories hold data (%s); set this variable to the one to serve", strings.Join(used, ", "))
	}
	if len(used) > 0 {
		return used[0]
	}
	for _, dir := range imageDataDirs() {
		if mounted.of(dir).isVolume() {
			return dir
		}
	}
	if t.belongsBeside(mounted) {
		return besideDataDir
	}
	return imageDataDir
}

// checkLogDir decides whether KAFKA_LOG_DIR names the data directory, as in Apache's image. The other images set
// log.dirs, which takes precedence, so their users may have data elsewhere.
func (t *translation) checkLogDir(mounted mounts) {
	given := t.value("log.dir")
	if t.holdsData(given) {
		return
	}
	dir := t.findDataDir(mounted)
	if !within(dir, given) && (t.bitnami || t.holdsData(dir) || mounted.of(dir).isVolume() && !mounted.of(given).isVolume()) {
		t.warn(t.logDirsSource, "no effect, because the data is in %s; to move it, set %s", dir, t.variableOf("log.dirs"))
		t.set("log.dirs", dir, "")
		t.logDirsSource = ""
	}
}

// checkVolumes reports log directories that cannot be written, and data or volumes that the node does not use.
func (t *translation) checkVolumes(mounted mounts) {
	dirs, source := t.dataDirs(), cmp.Or(t.sourceOf(t.logDirsKey()), t.variableOf("log.dirs"))
	onVolumes := true
	for _, dir := range dirs {
		m := mounted.of(dir)
		onVolumes = onVolumes && m.isVolume()
		if m.readOnly {
			t.fail(source, "the data directory %s is on a read-only file system; mount a writable volume there, or mount one at %s and leave %s unset", dir, imageDataDir, t.variableOf("log.dirs"))
		}
	}
	all := strings.Join(dirs, ",")
	for _, place := range imageDataDirs() {
		if slices.ContainsFunc(dirs, func(dir string) bool { return within(place, dir) }) {
			continue
		}
		m := mounted.of(place)
		if t.holdsData(place) {
			t.warn(source, "%s holds data that this node does not serve, because its data directory is %s", place, all)
		} else if m.isVolume() && !onVolumes {
			t.warn(source, "the volume at %s is not used, and the data in %s is lost when the container is removed; set %s=%s", m.point, all, t.variableOf("log.dirs"), place)
		}
	}
	if slices.Contains(dirs, imageDataDir) && mounted.hidesVolume(imageDataDir) {
		t.warn(source, "the volume at %s does not hold the data, because the image has its own volume at %s; "+
			"stop the node, copy the data to the volume, and mount the volume there", mounted.of(path.Dir(imageDataDir)).point, imageDataDir)
	}
}

func (t *translation) readMeta(dir string) (checkpoint.MetaProperties, bool) {
	meta, err := checkpoint.ReadMetaProperties(t.fs, path.Join(dir, checkpoint.MetaPropertyFile))
	return meta, err == nil // the startup reports an unreadable file
}

// rejectZooKeeperData rejects the directories of a ZooKeeper-mode broker. A node with its own controller would convert
// them and start without their topics. A broker of a migrated cluster gets those from its controllers.
func (t *translation) rejectZooKeeperData() {
	dirs := t.dataDirs()
	if len(dirs) == 0 || t.onlyBroker() || t.exists(path.Join(dirs[0], metadataLogDir)) || t.value("gregor.accept.metadata.loss") == "true" {
		return
	}
	for _, dir := range dirs {
		if meta, ok := t.readMeta(dir); ok && meta.Version == 0 && meta.NodeID != checkpoint.NoNode {
			t.fail(cmp.Or(t.sourceOf(t.logDirsKey()), t.variableOf("log.dirs")), "%s belongs to a broker in ZooKeeper mode, and its topics are defined in ZooKeeper, which gregor cannot read. "+
				"The directory is unchanged. Use an empty directory, or migrate the cluster to KRaft with Kafka first (docs/migration.md)", dir)
			return
		}
	}
}

// apacheClusterID is the default of CLUSTER_ID in Apache's image.
const apacheClusterID = "5L6g3nShT-eMCtK--X86sw"

// chooseClusterID reads the variables for the cluster ID.
func (t *translation) chooseClusterID(own imageVariables) {
	names := []string{"CLUSTER_ID", "KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID"}
	if t.bitnami {
		names = append(names[1:], names[0])
	}
	name, id := own.first(names...)
	if id = strings.TrimSpace(id); id == "" {
		if t.inImage && !t.bitnami {
			t.ClusterID = apacheClusterID
		}
		return
	}
	for _, other := range names {
		if own[other] != "" && own[other] != own[name] {
			t.warn(t.nameOf(name)+", "+t.nameOf(other), "these variables have different values; using %s", t.nameOf(name))
		}
	}
	name = t.nameOf(name)
	// Compose keeps quotes in the list form of environment. Kafka stores them as part of the ID, so they must stay.
	if unquoted := strings.Trim(id, `'"`); config.CheckClusterID(unquoted) != nil || unquoted == "" {
		t.fail(name, "%v", config.CheckClusterID(id))
	} else if unquoted != id {
		t.warn(name, "the quotes are part of the cluster ID, as in Kafka; remove them only for a new cluster")
	}
	t.ClusterID, t.ClusterIDVariable = id, name
	for _, dir := range t.dataDirs() {
		// Bitnami's image prefers the directory's ID. Testcontainers modules format the directory with an ID of their own.
		if meta, ok := t.readMeta(dir); ok && meta.ClusterID != "" && meta.ClusterID != id && (t.bitnami || t.exists(confluentConfigFile)) {
			t.warn(name, "no effect, because %s was formatted with the cluster ID %s", dir, meta.ClusterID)
			t.ClusterIDVariable = ""
			return
		}
	}
}
