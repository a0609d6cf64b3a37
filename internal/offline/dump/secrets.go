package dump

import (
	"path/filepath"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/suspension"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// hiddenBytes is the placeholder for binary secrets. Its base64 encoding is "/hidden/".
const hiddenBytes = "\xfe\x18\x9d\x75\xe9\xff"

// isMetadata reports whether a file holds metadata records, judging by its name and directory. That includes temporary
// files and renamed directories.
func isMetadata(path string) bool {
	if abs, err := filepath.Abs(path); err == nil {
		path = abs
	}
	return strings.HasPrefix(filepath.Base(filepath.Dir(path)), topic.ClusterMetadata) || strings.Contains(filepath.Base(path), checkpoint.SnapshotSuffix)
}

// withoutSecrets replaces the secrets in a metadata record with placeholders, so that no output format can reveal them.
// A value that cannot be decoded is hidden completely if sure says that it is a metadata record, and is otherwise
// returned unchanged.
func withoutSecrets(value []byte, sure bool) []byte {
	if len(value) < 2 || int16(value[1]) != new(metadata.ConfigRecord).APIKey() && int16(value[1]) != new(metadata.UserScramCredentialRecord).APIKey() {
		return value
	}
	r, err := metadata.Decode(value)
	switch r := r.(type) {
	case *metadata.UserScramCredentialRecord:
		r.Salt, r.StoredKey, r.ServerKey = []byte(hiddenBytes), []byte(hiddenBytes), []byte(hiddenBytes)
		return metadata.Append(nil, r, 0)
	case *metadata.ConfigRecord: // an unknown key is treated as a password, as in DescribeConfigs
		if r.Name == extension.HistoryIDKey || r.Name == extension.RegistryProgressKey || suspension.IsKey(r.Name) || isPublicState(r) {
			return value
		}
		if r.ResourceType == metadata.ResourceBroker && r.Value != nil && config.MayBeSecret(config.ScopeBroker, r.Name, *r.Value) {
			r.Value = new(security.Hidden)
			return metadata.Append(nil, r, 0)
		}
	}
	if err != nil && sure {
		return []byte(security.Hidden)
	}
	return value
}

// hide removes the secrets from a record that is about to be printed.
func (l *logDump) hide(r *record.Record) {
	if l.hides && r.Key == nil {
		r.Value = withoutSecrets(r.Value, l.ofMetadata)
	}
}

// isPublicState reports whether a record is about a mirror. Those have references instead of secrets.
func isPublicState(r *metadata.ConfigRecord) bool {
	return r.ResourceType == metadata.ResourceBroker && (r.ResourceName == extension.MirrorBroker || r.ResourceName == extension.MovesBroker)
}
