package logdir

import (
	"encoding/hex"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Names in a log directory, in addition to those that package checkpoint defines.
const (
	metadataLogName = topic.ClusterMetadata + "-0" // owned by package quorum
	remoteIndexName = checkpoint.RemoteIndexCache  // Kafka's cache for tiered storage

	nameLengthMax = topic.DirNameLengthMax
	idLength      = 32 // of the random ID before a suffix
)

// A dirKind classifies a subdirectory of a log directory.
type dirKind int

const (
	liveDir    dirKind = iota // topic-partition
	deletedDir                // topic-partition.id-delete
	strayDir
	futureDir
	otherDir   // owned by another part of gregor or Kafka
	foreignDir // unknown to gregor and Kafka
)

var dirSuffixes = []struct {
	suffix string
	kind   dirKind
}{
	{checkpoint.DeleteDirSuffix, deletedDir},
	{checkpoint.StrayDirSuffix, strayDir},
	{checkpoint.FutureDirSuffix, futureDir},
}

// classify determines the kind and partition of a directory from its name. For -delete and -stray directories the topic
// name may be truncated.
func classify(name string) (dirKind, topic.Partition) {
	if name == metadataLogName || name == remoteIndexName {
		return otherDir, topic.Partition{}
	}
	kind := liveDir
	text := name
	for _, s := range dirSuffixes {
		rest, ok := strings.CutSuffix(name, s.suffix)
		if !ok {
			continue
		}
		dot := strings.LastIndexByte(rest, '.')
		hasID := dot >= 0 && dot < len(rest)-1
		if !hasID { // no broker has made this name, so the directory must not be removed or loaded
			return foreignDir, topic.Partition{}
		}
		kind = s.kind
		text = rest[:dot]
	}
	p, err := topic.ParsePartition(text)
	if err != nil || topic.ValidateName(p.Topic) != nil {
		return foreignDir, topic.Partition{}
	}
	return kind, p
}

// checkMovable returns ErrNameTooLong if p cannot have a future log, whose name must contain the whole topic name.
func checkMovable(p topic.Partition) error {
	length := len(p.String()) + len(".") + idLength + len(checkpoint.FutureDirSuffix)
	if length > nameLengthMax {
		return fmt.Errorf("%v: %w: %d bytes", p, ErrNameTooLong, length)
	}
	return nil
}

// futureName returns a name for the future log of p, and the error of checkMovable.
func futureName(source io.Reader, p topic.Partition) (string, error) {
	var id [16]byte
	random.Fill(source, id[:])
	return p.String() + "." + hex.EncodeToString(id[:]) + checkpoint.FutureDirSuffix, checkMovable(p)
}

// retiredName returns a unique -delete or -stray name for the directory of p. It truncates the topic name to fit
// nameLengthMax.
func retiredName(source io.Reader, p topic.Partition, suffix string) string {
	var id [16]byte
	random.Fill(source, id[:])
	return retiredPrefix(p, suffix) + hex.EncodeToString(id[:]) + suffix
}

// retiredPrefix returns the part of a retiredName before the random ID.
func retiredPrefix(p topic.Partition, suffix string) string {
	number := "-" + strconv.Itoa(int(p.Partition)) + "."
	return p.Topic[:min(len(p.Topic), nameLengthMax-len(number)-idLength-len(suffix))] + number
}

// isRetiredNameOf reports whether a -delete or -stray directory belonged to p. A truncated name matches every topic
// with that prefix.
func isRetiredNameOf(name string, p topic.Partition) bool {
	dot := strings.LastIndexByte(name, '.')
	if dot < 0 {
		return false
	}
	text, ok := strings.CutSuffix(name[:dot], "-"+strconv.Itoa(int(p.Partition)))
	if !ok {
		return false
	}
	mayBeTruncated := len(name) >= nameLengthMax
	return text == p.Topic || mayBeTruncated && strings.HasPrefix(p.Topic, text)
}

func (d *dir) file(name string) string { return filepath.Join(d.path, name) }

func (d *dir) metaProperties() string { return d.file(checkpoint.MetaPropertyFile) }
func (d *dir) cleanShutdown() string  { return d.file(checkpoint.CleanShutdown) }
