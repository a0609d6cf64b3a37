package checkpoint

import (
	"bytes"
	"fmt"
	"math"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// PartitionMetadata is the content of a partition.metadata file.
type PartitionMetadata struct {
	Version int32 // currently 0; later versions are accepted
	TopicID uuid.UUID
}

// ReadPartitionMetadata reads a partition.metadata file. Kafka before 2.8 did not write one; if it is missing, the
// error matches fs.ErrNotExist.
func ReadPartitionMetadata(fsys vfs.FS, path string) (PartitionMetadata, error) {
	data, err := vfs.ReadFile(fsys, path, math.MaxUint16)
	if err != nil {
		return PartitionMetadata{}, err
	}
	m, err := parsePartitionMetadata(data)
	if err != nil {
		return PartitionMetadata{}, &CorruptError{Path: path, Err: err}
	}
	return m, nil
}

func parsePartitionMetadata(data []byte) (m PartitionMetadata, err error) {
	m.Version = -1
	for line := range bytes.Lines(data) {
		key, value, ok := bytes.Cut(bytes.TrimSpace(line), []byte(":"))
		if !ok {
			return m, fmt.Errorf("%q is not \"key: value\"", line)
		}
		switch value := trim(value); string(key) {
		case "version":
			var n int64
			n, err = strconv.ParseInt(value, 10, 32)
			m.Version = int32(n)
		case "topic_id":
			m.TopicID, err = uuid.Parse(value)
		}
		if err != nil {
			return m, err
		}
	}
	switch {
	case m.Version < 0:
		return m, fmt.Errorf("no valid version")
	case m.TopicID.IsZero():
		return m, fmt.Errorf("no valid topic_id")
	}
	return m, nil
}

// WritePartitionMetadata replaces the file. It must be durable before the partition's first record, because a KRaft
// broker treats a log without a topic ID as a stray.
func WritePartitionMetadata(fsys vfs.FS, path string, topicID uuid.UUID) error {
	return vfs.WriteFileAtomic(fsys, path, []byte("version: 0\ntopic_id: "+topicID.String()))
}
