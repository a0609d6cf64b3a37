package archive

import (
	"fmt"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/lazy"
	"github.com/gregor-kafka/gregor/internal/support/random"
)

const (
	backupsDir = "backups/"
	dataDir    = "data/"
	locksDir   = "locks/"

	manifestSuffix = ".manifest"
	summarySuffix  = ".summary"
	pendingSuffix  = ".pending"
	deletingSuffix = ".deleting"
	releasedSuffix = ".released"

	idPattern = `\d{8}T\d{6}Z-[0-9a-f]{8}`
)

var (
	idSyntax    = lazy.Regexp(`^` + idPattern + `$`)
	documentKey = lazy.Regexp(`^backups/(` + idPattern + `)(?:(\.manifest|\.summary|\.deleting)|\.pending(?:\.(\d{1,9}))?)$`)
	lockKey     = lazy.Regexp(`^locks/(` + idPattern + `)(\.\d{1,9}|\.released)?$`)
	dataKey     = lazy.Regexp(`^data/[\w.-]+\.topic/\d+/\d{20}-(` + idPattern + `)-\d+\.log$`)
)

// newID returns the ID of a backup or a lock.
func newID(now time.Time) string {
	var suffix [4]byte
	random.Host("backups").Read(suffix[:]) // never fails
	return fmt.Sprintf("%s-%x", now.UTC().Format("20060102T150405Z"), suffix)
}

func keyOf(id, suffix string) string { return backupsDir + id + suffix }

// newDataKey returns the key of the nth object that a backup writes. The suffix of the topic keeps a name such as
// .gregor-uploads from having a meaning in a folder.
func newDataKey(topic string, partition int32, offset int64, id string, n int64) string {
	return fmt.Sprintf("%s%s.topic/%d/%020d-%s-%d.log", dataDir, topic, partition, offset, id, n)
}

// writerOf returns the ID of the backup that has written a data object, or "" if the key is not that of a data object.
func writerOf(key string) string {
	if !strings.HasPrefix(key, dataDir) {
		return ""
	}
	match := dataKey().FindStringSubmatch(key)
	if match == nil {
		return ""
	}
	return match[1]
}
