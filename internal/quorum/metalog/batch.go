package metalog

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A controlRecord is a control record with its type.
type controlRecord struct {
	kind  record.ControlType
	value metadata.ControlRecord
}

// ProposedBatch encodes metadata records that were generated in the given epoch. The log assigns the base offset when
// it stores the batch.
func ProposedBatch(records []metadata.Record, level int16, epoch int32, timestamp int64) (record.Batch, error) {
	b, err := dataBatch(records, level, epoch, timestamp)
	if err != nil {
		return nil, err
	}
	record.Batch(b).SetBaseOffset(unassignedOffset)
	return b, nil
}

// JoinProposed merges batches that were proposed in the same epoch. All records get the latest timestamp, because Kafka
// cannot read a metadata batch with a timestamp delta.
func JoinProposed(batches []record.Batch) (record.Batch, error) {
	if len(batches) == 1 {
		return batches[0], nil
	}
	b := record.NewBuilder(record.BuilderOptions{LeaderEpoch: new(batches[0].LeaderEpoch())})
	var offset, timestamp int64
	for _, batch := range batches {
		timestamp = max(timestamp, batch.MaxTimestamp())
	}
	for _, batch := range batches {
		for r, err := range batch.Records() {
			if err == nil {
				err = b.Append(record.Record{Offset: offset, Timestamp: timestamp, Value: r.Value})
			}
			if err != nil {
				return nil, err
			}
			offset++
		}
	}
	joined := record.Batch(b.Build())
	joined.SetBaseOffset(unassignedOffset)
	return joined, nil
}

// dataBatch encodes metadata records as a batch with base offset 0.
func dataBatch(records []metadata.Record, level int16, epoch int32, timestamp int64) ([]byte, error) {
	b := record.NewBuilder(record.BuilderOptions{LeaderEpoch: new(epoch)})
	var value []byte
	for i, r := range records {
		value = metadata.Append(value[:0], r, level)
		if err := b.Append(record.Record{Offset: int64(i), Timestamp: timestamp, Value: value}); err != nil {
			return nil, err
		}
	}
	return b.Build(), nil
}

// controlBatch encodes control records as a batch with base offset 0.
func controlBatch(epoch int32, timestamp int64, records ...controlRecord) ([]byte, error) {
	b := record.NewBuilder(record.BuilderOptions{LeaderEpoch: new(epoch), Control: true})
	for i, r := range records {
		value := metadata.AppendControl(nil, r.value, 0)
		r := record.Record{Offset: int64(i), Timestamp: timestamp, Key: record.ControlKey(r.kind), Value: value}
		if err := b.Append(r); err != nil {
			return nil, err
		}
	}
	return b.Build(), nil
}

// DecodeBatch returns the metadata records of a batch. They share no memory with it.
func DecodeBatch(b record.Batch) ([]metadata.Record, error) {
	records := make([]metadata.Record, 0, min(b.Count(), int32(b.Size()))) // the count is not trusted
	for r, err := range b.Records() {
		if err != nil {
			return nil, err
		}
		m, err := metadata.Decode(r.Value)
		if err != nil {
			return nil, fmt.Errorf("offset %d: %w", r.Offset, err)
		}
		records = append(records, m)
	}
	return records, nil
}

// decodeControl returns the control records of a batch. It skips records of unknown types.
func decodeControl(b record.Batch) ([]controlRecord, error) {
	var records []controlRecord
	for r, err := range b.Records() {
		if err != nil {
			return nil, err
		}
		kind, err := record.ParseControl(r.Key)
		if err != nil {
			return nil, err
		}
		c := controlRecord{kind: kind}
		switch kind {
		case record.ControlLeaderChange:
			c.value = metadata.NewLeaderChangeMessage()
		case record.ControlSnapshotHeader:
			c.value = metadata.NewSnapshotHeaderRecord()
		case record.ControlSnapshotFooter:
			c.value = metadata.NewSnapshotFooterRecord()
		case record.ControlKRaftVersion:
			c.value = metadata.NewKRaftVersionRecord()
		case record.ControlKRaftVoters:
			c.value = metadata.NewVotersRecord()
		default:
			continue
		}
		if err := metadata.DecodeControl(r.Value, c.value); err != nil {
			return nil, fmt.Errorf("offset %d: %w", r.Offset, err)
		}
		records = append(records, c)
	}
	return records, nil
}

// A leaderChange is the first batch that a new leader writes.
type leaderChange struct {
	leader   int32
	index    uint64          // raft index of the batch, which makes it an anchor
	voters   []int32         // all voters
	granting []int32         // the voters that voted for the leader
	records  []controlRecord // further records of the same batch
}

// batch encodes the leader change with base offset 0. It writes no directory ids: Kafka's schema has them in version 1,
// but Kafka parses every LeaderChange as version 0 and exits on any other.
func (c leaderChange) batch(epoch int32, timestamp int64) ([]byte, error) {
	list := func(ids []int32) (voters []metadata.Voter) {
		for _, id := range ids {
			voters = append(voters, metadata.Voter{VoterID: id})
		}
		return voters
	}
	message := &metadata.LeaderChangeMessage{
		LeaderID:       c.leader,
		Voters:         list(c.voters),
		GrantingVoters: list(c.granting),
		RaftIndex:      int64(c.index),
	}
	records := append([]controlRecord{{record.ControlLeaderChange, message}}, c.records...)
	return controlBatch(epoch, timestamp, records...)
}

// noOp returns a batch with one NoOpRecord, which represents a raft barrier. Every supported metadata.version has that
// record.
func noOp(timestamp int64) ([]byte, error) {
	return dataBatch([]metadata.Record{metadata.NewNoOpRecord()}, metadata.LevelCurrent, 0, timestamp)
}
