package remote

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Limits on what a manifest can make a reader allocate.
const (
	maxManifestSize = 8 << 20
	maxIndexSize    = 256 << 20
	maxChunkSize    = 256 << 20 // of a compressed or encrypted segment
	maxChunks       = 4 << 20   // of a compressed segment
)

// manifestJSON is the object .rsm-manifest. The plugin rejects unknown members, except within Metadata.
type manifestJSON struct {
	Version     string          `json:"version"`
	ChunkIndex  chunkIndexJSON  `json:"chunkIndex"`
	Indexes     indexesJSON     `json:"segmentIndexes"`
	Compression bool            `json:"compression"`
	Encryption  *encryption     `json:"encryption,omitempty"`
	Metadata    json.RawMessage `json:"remoteLogSegmentMetadata"`
}

type indexesJSON struct {
	Offset           *extent `json:"offset"`
	Timestamp        *extent `json:"timestamp"`
	ProducerSnapshot *extent `json:"producerSnapshot"`
	LeaderEpoch      *extent `json:"leaderEpoch"`
	Transaction      *extent `json:"transaction"`
}

// An extent is a range of an object.
type extent struct {
	Position int64 `json:"position"`
	Size     int64 `json:"size"`
}

type metadataJSON struct {
	SegmentID struct {
		Partition struct {
			TopicID string `json:"topicId"`
			Name    struct {
				Topic     string `json:"topic"`
				Partition int32  `json:"partition"`
			} `json:"topicPartition"`
		} `json:"topicIdPartition"`
		ID string `json:"id"`
	} `json:"remoteLogSegmentId"`
	Start          int64           `json:"startOffset"`
	End            int64           `json:"endOffset"`
	MaxTimestamp   int64           `json:"maxTimestampMs"`
	BrokerID       int32           `json:"brokerId"`
	EventTimestamp int64           `json:"eventTimestampMs"`
	Epochs         map[int32]int64 `json:"segmentLeaderEpochs"`
	TxnIndexEmpty  bool            `json:"txnIdxEmpty"`
	Gregor         *extension      `json:"gregor,omitempty"`
}

// An extension is what gregor adds to a manifest. The checksums are of the bytes before compression and encryption.
type extension struct {
	BlockSize int64              `json:"blockSize"`
	BlockCRCs []byte             `json:"blockCrc32c"` // four big-endian bytes for each block of the log
	IndexCRCs [indexKinds]uint32 `json:"indexCrc32c"`
	Outcomes  []Outcome          `json:"openTransactions,omitempty"`

	// PageTables have the first key and the checksum of each page of the large indexes, unless those are encrypted.
	PageTables [indexKinds][]byte `json:"indexPages,omitzero"`
}

// The manifest's own checksum is its last member, and covers the text before it. A manifest that a tool has
// reformatted does not end like this, and is read without that check.
const (
	trailerStart = `,"manifestCrc32c":"`
	trailerEnd   = `}}}`
	trailerSize  = len(trailerStart) + len(`00000000"`) + len(trailerEnd)
)

func trailer(text []byte) string {
	return fmt.Sprintf(`%s%08x"%s`, trailerStart, crc32c.Checksum(text), trailerEnd)
}

// encode returns the text of the manifest of seg.
func (j *manifestJSON) encode(seg *Segment, x *extension) ([]byte, error) {
	d := metadataJSON{Start: seg.Start, End: seg.End, MaxTimestamp: seg.MaxTimestamp, BrokerID: seg.BrokerID,
		EventTimestamp: seg.EventTimestamp, Epochs: map[int32]int64{}, TxnIndexEmpty: seg.TxnIndexEmpty, Gregor: x}
	d.SegmentID.ID = seg.ID.String()
	p := &d.SegmentID.Partition
	p.TopicID, p.Name.Topic, p.Name.Partition = seg.TopicID.String(), seg.Topic, seg.Index
	for _, e := range seg.Epochs {
		d.Epochs[e.Epoch] = e.StartOffset
	}
	var err error
	if j.Metadata, err = json.Marshal(d); err != nil {
		return nil, err
	}
	text, err := json.Marshal(j)
	if err != nil {
		return nil, err
	}
	text = bytes.TrimSuffix(text, []byte(trailerEnd))
	if text = append(text, trailer(text)...); len(text) > maxManifestSize {
		return nil, fmt.Errorf("manifest of %d bytes exceeds the limit of %d", len(text), maxManifestSize)
	}
	return text, nil
}

// A manifest says how to read a segment's objects. It is immutable.
type manifest struct {
	blocks
	compressed bool
	indexes    [indexKinds]extent
	cipher     func() (*segmentCipher, error) // nil without encryption
	keyID      string                         // of the key pair; "" without encryption
	extension  *extension                     // nil if gregor did not write the segment
	segment    *Segment                       // nil if the manifest does not describe the segment
}

// parseManifest validates the text of a manifest.
func (s *Storage) parseManifest(text []byte) (*manifest, error) {
	if len(text) > maxManifestSize {
		return nil, fmt.Errorf("manifest exceeds the limit of %d bytes", maxManifestSize)
	}
	if n := len(text) - trailerSize; n > 0 && bytes.HasPrefix(text[n:], []byte(trailerStart)) && string(text[n:]) != trailer(text[:n]) {
		return nil, errors.New("manifest does not match its checksum")
	}
	var j manifestJSON
	if err := json.Unmarshal(text, &j); err != nil {
		return nil, fmt.Errorf("invalid manifest: %.200s", err)
	}
	if j.Version != "1" {
		return nil, fmt.Errorf("manifest has the unknown version %.20q", j.Version)
	}
	m := &manifest{compressed: j.Compression}
	if e := j.Encryption; e != nil {
		m.keyID, _ = cutLast(e.DataKey, ':')
		m.cipher = sync.OnceValues(func() (*segmentCipher, error) { return e.unwrap(s.options.Keys) })
	}
	// The plugin never reads the metadata, so a segment is readable whatever its form.
	if d := new(metadataJSON); json.Unmarshal(j.Metadata, d) == nil {
		m.extension, m.segment = d.Gregor, d.toSegment(j.ChunkIndex.FileSize)
	}
	return m, cmp.Or(m.setBlocks(&j.ChunkIndex, &s.zstd), m.setIndexes(&j.Indexes))
}

func (m *manifest) isPlain() bool { return !m.compressed && m.cipher == nil }

// isVerified reports whether a download detects every corruption of the log.
func (m *manifest) isVerified() bool { return m.extension != nil || m.cipher != nil }

func (m *manifest) setIndexes(j *indexesJSON) error {
	for kind, e := range [indexKinds]*extent{j.Offset, j.Timestamp, j.ProducerSnapshot, j.LeaderEpoch, cmp.Or(j.Transaction, &extent{})} {
		if e == nil {
			return fmt.Errorf("manifest does not list the %s", IndexKind(kind))
		}
		if e.Position < 0 || e.Position > math.MaxInt32 || e.Size < 0 || e.Size > maxIndexSize {
			return fmt.Errorf("manifest gives the %s %d bytes at position %d", IndexKind(kind), e.Size, e.Position)
		}
		m.indexes[kind] = *e
	}
	return nil
}

// toSegment returns nil if the metadata is incomplete or contradicts itself.
func (d *metadataJSON) toSegment(size int64) *Segment {
	p := &d.SegmentID.Partition
	topicID, topicErr := uuid.Parse(p.TopicID)
	id, idErr := uuid.Parse(d.SegmentID.ID)
	if topicErr != nil || idErr != nil || d.Start < 0 || d.End < d.Start || d.End == math.MaxInt64 {
		return nil
	}
	seg := &Segment{Partition: Partition{p.Name.Topic, topicID, p.Name.Partition}, ID: id, Start: d.Start, End: d.End,
		MaxTimestamp: d.MaxTimestamp, EventTimestamp: d.EventTimestamp, Size: size, BrokerID: d.BrokerID,
		TxnIndexEmpty: d.TxnIndexEmpty, State: CopyFinished}
	for _, epoch := range slices.Sorted(maps.Keys(d.Epochs)) {
		seg.Epochs = append(seg.Epochs, checkpoint.EpochEntry{Epoch: epoch, StartOffset: d.Epochs[epoch]})
	}
	return seg
}

// belongsTo rejects the manifest of another segment.
func (m *manifest) belongsTo(seg *Segment) error {
	if d := m.segment; d != nil && (d.ID != seg.ID || d.Partition != seg.Partition || d.Start != seg.Start) {
		return fmt.Errorf("manifest describes another segment: %.400q", d.String())
	}
	return nil
}
