package discard

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
)

// The ID in a -stray name has 32 hex digits, as in Kafka. Its second half is a hash of the first half and the Reason, so
// the reason is stored even if the disk has no room for the Note.
const uniqueDigits = 16

func strayID(unique string, r Reason) string {
	sum := sha256.Sum256([]byte(unique + string(r)))
	return fmt.Sprintf("%s%x", unique, sum[:uniqueDigits/2])
}

// reasonInName returns the reason in the name of a -stray directory, or Unrecorded.
func reasonInName(dir string) Reason {
	id := strings.TrimSuffix(strings.TrimPrefix(filepath.Ext(dir), "."), checkpoint.StrayDirSuffix)
	for _, r := range []Reason{Diverged, Unmatched, Rebuilt, Unsynced, Reassigned, TopicDeleted, TopicAbsent, SourceDeleted} {
		if len(id) > uniqueDigits && id == strayID(id[:uniqueDigits], r) {
			return r
		}
	}
	return Unrecorded
}
