package backup

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/accessstate"
	"github.com/gregor-kafka/gregor/internal/metadata/applied"
	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/quorum/suspension"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// An ID is a UUID that JSON has in Kafka's notation.
type ID uuid.UUID

func (id ID) MarshalText() ([]byte, error) { return []byte(uuid.UUID(id).String()), nil }

func (id *ID) UnmarshalText(text []byte) error {
	parsed, err := uuid.Parse(string(text))
	*id = ID(parsed)
	return err
}

// Metadata is the part of a cluster's metadata that outlives its nodes.
type Metadata struct {
	Records [][]byte `json:"records"` // in Kafka's encoding

	// The IDs of the registered nodes, in ascending order. A node that has both roles is in both lists.
	Brokers     []int32 `json:"brokers"`
	Controllers []int32 `json:"controllers,omitempty"`

	// Copies of earlier releases have neither the history ID nor the epochs of the brokers' registrations.
	History      string          `json:"history,omitempty"`
	BrokerEpochs map[int32]int64 `json:"brokerEpochs,omitempty"`

	// Protection is what all brokers had. Copies of earlier releases lack it.
	Protection accessstate.Protection `json:"protection,omitempty"`
	// GuardKeys is what any broker had. Copies of earlier releases lack it.
	GuardKeys accessstate.ListenerKeys `json:"guardKeys,omitempty"`

	// Omitted names the secrets that were left out because the tier is not encrypted.
	Omitted []string `json:"omitted,omitempty"`
	// Deleted lists the most recently deleted topics, whose objects may still be in the bucket.
	Deleted []ID `json:"deleted,omitempty"`
	// Replaces lists the generations from which this cluster was restored, and its own earlier ones.
	Replaces []ID `json:"replaces,omitempty"`
}

// deletedMax limits Metadata.Deleted.
const deletedMax = 10000

// MetadataOf extracts the Metadata of an image. It leaves out registrations, leaders, ISRs, delegation tokens and the
// history of changes. Unless withSecrets is set, it also leaves out SCRAM credentials and the configs that may be passwords.
func MetadataOf(img *metadata.Image, withSecrets bool) (m Metadata) {
	m.History, m.BrokerEpochs = lineage.Of(img).ID, map[int32]int64{}
	m.Protection, m.GuardKeys = accessstate.OfAll(img), accessstate.KeysOfAny(img)
	for r := range img.Records() {
		switch v := r.(type) {
		case *metadata.RegisterBrokerRecord:
			m.Brokers = append(m.Brokers, v.BrokerID)
			m.BrokerEpochs[v.BrokerID] = v.BrokerEpoch
			continue
		case *metadata.RegisterControllerRecord:
			m.Controllers = append(m.Controllers, v.ControllerID)
			continue
		case *metadata.DelegationTokenRecord, *metadata.ZkMigrationStateRecord, *metadata.NoOpRecord:
			continue
		case *metadata.PartitionRecord:
			replicas := slices.DeleteFunc(slices.Clone(v.Replicas), func(id int32) bool { return slices.Contains(v.RemovingReplicas, id) })
			r = &metadata.PartitionRecord{
				TopicID: v.TopicID, PartitionID: v.PartitionID, Replicas: replicas, ISR: replicas, Leader: metadata.NoLeader, LeaderEpoch: v.LeaderEpoch,
				Directories: slices.Repeat([]uuid.UUID{uuid.Unassigned}, len(replicas)),
			}
		case *metadata.UserScramCredentialRecord:
			if !withSecrets {
				m.Omitted = append(m.Omitted, "the SCRAM credentials of user "+v.Name)
				continue
			}
		case *metadata.ConfigRecord:
			if v.ResourceType == metadata.ResourceBroker && (v.Name == selfrepair.StateKey || v.Name == extension.HistoryIDKey || suspension.IsKey(v.Name) || lineage.IsDeletionKey(v.Name)) {
				continue
			}
			if v.ResourceType == metadata.ResourceBroker && (v.ResourceName == extension.MirrorBroker || v.ResourceName == extension.UndeleteBroker) { // the tier lacks their logs
				continue
			}
			if v.ResourceType == metadata.ResourceBroker && v.ResourceName == extension.MovesBroker { // a rebuilt cluster has no moves
				continue
			}
			if !withSecrets && v.ResourceType == metadata.ResourceBroker && applied.IsKey(v.Name) { // added below
				continue
			}
			if !withSecrets && v.ResourceType == metadata.ResourceBroker && v.Name != extension.RegistryProgressKey && v.Value != nil &&
				config.MayBeSecret(config.ScopeBroker, v.Name, *v.Value) {
				m.Omitted = append(m.Omitted, "the broker config "+v.Name)
				continue
			}
		}
		m.Records = append(m.Records, metadata.Append(nil, r, metadata.LevelCurrent))
	}
	if !withSecrets {
		for _, r := range applied.WithoutUsers(img).Records() {
			m.Records = append(m.Records, metadata.Append(nil, r, metadata.LevelCurrent))
		}
	}
	slices.SortFunc(m.Omitted, strings.Compare)
	m.Omitted = slices.Compact(m.Omitted)
	return m
}

// Image decodes the records.
func (m *Metadata) Image(clusterID string) (*metadata.Image, error) {
	records := make([]metadata.Record, len(m.Records))
	for i, value := range m.Records {
		var err error
		if records[i], err = metadata.Decode(value); err != nil {
			return nil, fmt.Errorf("metadata record %d: %w", i, err)
		}
	}
	img, _, err := metadata.NewImage(clusterID).Apply(records, 0, 0)
	return img, err
}

// Groups holds the offsets of the groups of one coordinator partition.
type Groups []Group

// A Group holds the committed offsets of a group, or the start offsets of a share group.
type Group struct {
	ID      string   `json:"id"`
	Share   bool     `json:"share,omitempty"`
	Offsets []Offset `json:"offsets"`
}

// An Offset is the position of a group in a partition.
type Offset struct {
	TopicID   ID     `json:"topicId"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Metadata  []byte `json:"metadata,omitempty"`
}

// Positions holds the offsets of the replicas on one broker.
type Positions []Position

// A Position is the range of the committed records of a replica.
type Position struct {
	TopicID       ID    `json:"topicId"`
	Partition     int32 `json:"partition"`
	LogStart      int64 `json:"logStart"`
	HighWatermark int64 `json:"highWatermark"`
	Uploaded      int64 `json:"uploaded,omitempty"` // the offset after the last one that is known to be in the tier
	Tiered        bool  `json:"-"`                  // makes the Writer store a new log start offset promptly
}

// A PartitionID identifies a partition.
type PartitionID struct {
	TopicID uuid.UUID
	Index   int32
}

// Latest returns the highest offsets that any replica of each partition has.
func (list Positions) Latest() map[PartitionID]Position {
	latest := map[PartitionID]Position{}
	for _, p := range list {
		id := PartitionID{uuid.UUID(p.TopicID), p.Partition}
		other := latest[id]
		p.LogStart, p.HighWatermark, p.Uploaded = max(p.LogStart, other.LogStart), max(p.HighWatermark, other.HighWatermark), max(p.Uploaded, other.Uploaded)
		latest[id] = p
	}
	return latest
}

// digest returns the digest that a copy of m has.
func (m *Metadata) digest() string {
	text, _ := json.Marshal(m) // no field can fail
	return digestOf(text)
}
