package metadata

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// NoLeader is the leader of a partition that has none.
const NoLeader = -1

// Values of Partition.RecoveryState.
const (
	Recovered  = 0
	Recovering = 1 // after an unclean election
)

// An Image is the metadata of the cluster after all records up to Offset. It is immutable and may be read by any
// goroutine. The caller must not modify anything that it returns.
type Image struct {
	ClusterID string
	Offset    int64 // offset of the last record; -1 in the empty image
	Epoch     int32 // leader epoch of the last record

	// NextProducerID is the first producer id that has not been allocated.
	NextProducerID int64

	features     map[string]int16
	brokers      map[int32]*Broker
	controllers  map[int32]*RegisterControllerRecord
	topics       cowMap[string, *Topic]
	topicIDs     cowMap[uuid.UUID, *Topic]
	collisions   cowMap[string, string]  // maps topic.CollisionKey to the name, for names with '.' or '_'
	partitions   int                     // total over all topics
	order        *topicOrder             // nil before the first topic
	counts       map[int32]ReplicaCounts // by broker
	leaders      LeaderCounts
	followers    map[int32]map[int32]int32 // counts the partitions by leader, and then by in-sync follower
	configs      cowMap[ConfigResource, map[string]string]
	origins      cowMap[ConfigResource, []keyOrigin]
	clientQuotas cowMap[QuotaKey, *ClientQuota]
	acls         cowMap[uuid.UUID, *AccessControlEntryRecord]
	aclsByHash   cowMap[uint64, []*AccessControlEntryRecord] // see hashOfACL
	footprint    Footprint
	scram        cowMap[ScramKey, *UserScramCredentialRecord]
	tokens       cowMap[string, *DelegationTokenRecord]
	changes      changeList
	zkMigration  *ZkMigrationStateRecord // kept so that snapshots preserve it
}

// NewImage returns the image before the first record.
func NewImage(clusterID string) *Image { return &Image{ClusterID: clusterID, Offset: -1} }

// A Topic is a topic and its partitions, indexed by partition number.
type Topic struct {
	Name       string
	ID         uuid.UUID
	Partitions []*Partition

	masks   []brokerMask // of each partition; versions of a topic share them until its replicas change
	leaders LeaderCounts
}

// A Partition is the state of one partition as set by the controller. LeaderEpoch increases with each new leader, and
// PartitionEpoch with each change.
type Partition struct {
	Replicas         []int32     // the first one is the preferred leader
	Directories      []uuid.UUID // log directory of each replica
	ISR              []int32
	RemovingReplicas []int32
	AddingReplicas   []int32
	ELR              []int32 // eligible leader replicas (KIP-966)
	LastKnownELR     []int32
	Leader           int32 // NoLeader for none
	LeaderEpoch      int32
	PartitionEpoch   int32
	RecoveryState    int8

	// OriginalOrder is Replicas from before the running reassignment, which puts its target first. It is nil without a
	// reassignment, and after a snapshot of Kafka's.
	OriginalOrder []int32

	// Added is set if gregor's controller has added the partition to an existing topic. The groups that were using the
	// topic read it from the beginning.
	Added bool

	// CleanEpochs is how many of the latest leader epochs are known to have begun without an unclean election. Each node
	// counts them as it applies changes. Kafka's snapshots do not have the count, so it restarts at zero with them.
	CleanEpochs int32

	// CleanRanges keeps what CleanEpochs showed before the latest unclean elections. It has pairs of a first and a last
	// leader epoch, between which all elections were clean.
	CleanRanges []int32

	// UsedOffsets is an offset below which no leader may append records. An election raises it if the winner may lack
	// committed records, and a leader after each topic.OffsetStep offsets. It never decreases.
	UsedOffsets int64

	// ElectedLogs describes the undamaged logs that have won the latest best-log elections, oldest first. Each began to lead in
	// LeaderEpoch, and then ended at EndOffset with a record of LastEpoch. DeleteBefore is a log start offset that it had missed, or 0.
	ElectedLogs []ElectedLog
}

// Directory returns the log directory of the replica on a broker. ok is false if the broker has no replica.
func (p *Partition) Directory(broker int32) (dir uuid.UUID, ok bool) {
	i := slices.Index(p.Replicas, broker)
	if i < 0 {
		return uuid.Zero, false
	}
	if i >= len(p.Directories) {
		return uuid.Unassigned, true
	}
	return p.Directories[i], true
}

// A Broker is a broker's registration.
type Broker struct {
	ID                   int32
	Epoch                int64 // identifies one run of the broker's process
	IncarnationID        uuid.UUID
	Endpoints            []BrokerEndpoint
	Features             []BrokerFeature
	Rack                 *string
	Fenced               bool
	InControlledShutdown bool
	LogDirs              []uuid.UUID
	CordonedLogDirs      []uuid.UUID
	migratingZk          bool
}

// FeatureLevel returns the highest level of a feature in the registration, or 0 if it has none or b is nil.
func (b *Broker) FeatureLevel(name string) int {
	if b == nil {
		return 0
	}
	if i := slices.IndexFunc(b.Features, func(f BrokerFeature) bool { return f.Name == name }); i >= 0 {
		return int(b.Features[i].MaxSupportedVersion)
	}
	return 0
}

// Serves reports whether a replica's log directory is online according to the broker's registration (KIP-858; Kafka's
// DirectoryId). A directory that is not assigned yet counts as online. So does any directory that is not marked as lost
// if the broker has registered none.
func (b *Broker) Serves(dir uuid.UUID) bool {
	switch {
	case dir.IsZero() || dir == uuid.Unassigned:
		return true
	case dir == uuid.Lost:
		return false
	}
	return len(b.LogDirs) == 0 || slices.Contains(b.LogDirs, dir)
}

// Cordoned reports whether every log directory of the broker is cordoned, so that it accepts no new replicas
// (KIP-1066).
func (b *Broker) Cordoned() bool {
	open := func(dir uuid.UUID) bool { return !slices.Contains(b.CordonedLogDirs, dir) }
	return len(b.LogDirs) > 0 && !slices.ContainsFunc(b.LogDirs, open)
}

// Reassigning reports whether a reassignment of the partition is in progress.
func (p *Partition) Reassigning() bool {
	return len(p.AddingReplicas) > 0 || len(p.RemovingReplicas) > 0
}

// Online reports whether a broker is registered and unfenced, and has its replica of p in an online log directory.
func (i *Image) Online(p *Partition, broker int32) bool {
	b := i.brokers[broker]
	dir, ok := p.Directory(broker)
	return ok && b != nil && !b.Fenced && b.Serves(dir)
}

// Active reports whether the broker may lead partitions: it is registered, unfenced and not in controlled shutdown.
func (b *Broker) Active() bool { return b != nil && !b.Fenced && !b.InControlledShutdown }

// Resource types of configurations (Kafka class ConfigResource.Type).
const (
	ResourceTopic         int8 = 2
	ResourceBroker        int8 = 4 // the empty name stands for the default of all brokers
	ResourceBrokerLogger  int8 = 8
	ResourceClientMetrics int8 = 16
	ResourceGroup         int8 = 32
)

// A ConfigResource names what a set of configurations belongs to.
type ConfigResource struct {
	Type int8
	Name string
}

// A ScramKey names one credential of a user; mechanism 1 is SCRAM-SHA-256, 2 is SCRAM-SHA-512.
type ScramKey struct {
	User      string
	Mechanism int8
}

// Compare orders by user, then by mechanism.
func (k ScramKey) Compare(other ScramKey) int {
	return cmp.Or(strings.Compare(k.User, other.User), cmp.Compare(k.Mechanism, other.Mechanism))
}

// A QuotaKey identifies an entity that can have quotas. See QuotaKeyOf.
type QuotaKey string

// A ClientQuota is the set of limits of an entity.
type ClientQuota struct {
	Entity []EntityData // ordered by type
	Limits map[string]float64
}

// Topic returns the topic of that name, or nil.
func (i *Image) Topic(name string) *Topic { return i.topics.at(name) }

// TopicByID returns the topic with that id, or nil.
func (i *Image) TopicByID(id uuid.UUID) *Topic { return i.topicIDs.at(id) }

// CollidingTopic returns a topic whose name differs from name only in '.' and '_', or "".
func (i *Image) CollidingTopic(name string) string {
	if other := i.collisions.at(topic.CollisionKey(name)); other != name {
		return other
	}
	return ""
}

// Topics iterates over all topics in unspecified order.
func (i *Image) Topics() iter.Seq[*Topic] { return valuesOf(i.topics) }

// TopicNames returns the names in ascending order. The caller may modify the result.
func (i *Image) TopicNames() []string { return slices.Clone(i.order.names(i.topics)) }

// NumTopics returns the number of topics.
func (i *Image) NumTopics() int { return i.topics.size }

// NumPartitions returns the number of partitions of all topics.
func (i *Image) NumPartitions() int { return i.partitions }

// Partition returns a partition, or nil when the topic or the partition is unknown.
func (i *Image) Partition(p topic.Partition) *Partition {
	t := i.Topic(p.Topic)
	if t == nil || p.Partition < 0 || int(p.Partition) >= len(t.Partitions) {
		return nil
	}
	return t.Partitions[p.Partition]
}

// Broker returns a registration, or nil.
func (i *Image) Broker(id int32) *Broker { return i.brokers[id] }

// Brokers returns all registrations, including fenced ones, sorted by id.
func (i *Image) Brokers() []*Broker {
	return slices.SortedFunc(maps.Values(i.brokers), func(a, b *Broker) int { return cmp.Compare(a.ID, b.ID) })
}

// Configs returns the configurations set on a resource; nil when there are none.
func (i *Image) Configs(r ConfigResource) map[string]string { return i.configs.at(r) }

// TopicConfigs returns the configurations set on a topic; nil when there are none.
func (i *Image) TopicConfigs(name string) map[string]string {
	return i.Configs(ConfigResource{ResourceTopic, name})
}

// ConfigResources iterates over the resources that have configurations, in unspecified order.
func (i *Image) ConfigResources() iter.Seq2[ConfigResource, map[string]string] {
	return entriesOf(i.configs)
}

// Feature returns the finalized level of a feature, 0 when it is not finalized.
func (i *Image) Feature(name string) int16 { return i.features[name] }

// Features returns the finalized levels.
func (i *Image) Features() map[string]int16 { return i.features }

// ClientQuotas iterates over the quotas in unspecified order.
func (i *Image) ClientQuotas() iter.Seq[*ClientQuota] { return valuesOf(i.clientQuotas) }

// ClientQuota returns the quota of an entity, or nil.
func (i *Image) ClientQuota(key QuotaKey) *ClientQuota { return i.clientQuotas.at(key) }

// ACLs iterates over the access control entries in unspecified order.
func (i *Image) ACLs() iter.Seq[*AccessControlEntryRecord] { return valuesOf(i.acls) }

// ACL returns an access control entry, or nil.
func (i *Image) ACL(id uuid.UUID) *AccessControlEntryRecord { return i.acls.at(id) }

// ScramCredentials iterates over the SCRAM credentials in unspecified order.
func (i *Image) ScramCredentials() iter.Seq[*UserScramCredentialRecord] { return valuesOf(i.scram) }

// Scram returns a SCRAM credential, or nil.
func (i *Image) Scram(key ScramKey) *UserScramCredentialRecord { return i.scram.at(key) }

// DelegationTokens iterates over the tokens in unspecified order, including expired ones that are not removed yet.
func (i *Image) DelegationTokens() iter.Seq[*DelegationTokenRecord] { return valuesOf(i.tokens) }

// DelegationToken returns a token, or nil.
func (i *Image) DelegationToken(id string) *DelegationTokenRecord { return i.tokens.at(id) }

// Controllers returns the registered controllers by their ids.
func (i *Image) Controllers() map[int32]*RegisterControllerRecord { return i.controllers }
