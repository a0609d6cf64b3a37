package metadata

import "slices"

// Levels of metadata.version at which a record format or a behavior changes. The names are those of Kafka's
// MetadataVersion.
const (
	Level3_3IV3 = 7  // in controlled shutdown
	Level3_4IV0 = 8  // migration from ZooKeeper
	Level3_5IV2 = 11 // SCRAM credentials
	Level3_6IV0 = 12 // ISR shrinks no longer bump the leader epoch
	Level3_6IV2 = 14 // delegation tokens
	Level3_7IV0 = 15 // controller registration
	Level3_7IV2 = 17 // log directories of replicas
	Level3_9IV0 = 21 // voters in the log
	Level4_0IV1 = 23 // eligible leader replicas
	Level4_3IV0 = 30 // cordoned log directories
	Level4_4IV1 = 32 // CIDR blocks in ACLs
	Level4_4    = 33 // the level of Apache Kafka 4.4.0

	LevelMin     = Level3_3IV3 // the lowest level that current Kafka brokers accept
	LevelCurrent = Level4_4    // the level of a new cluster
)

// MetadataVersion is the name of the feature that determines the format of the records.
const MetadataVersion = "metadata.version"

// The other features that gregor implements.
const (
	// ELRVersion enables eligible leader replicas: the ISR may become empty, and the replicas that can still be elected
	// safely are kept in a list (KIP-966).
	ELRVersion = "eligible.leader.replicas.version"
	// GroupVersion enables the consumer group protocol (KIP-848).
	GroupVersion = "group.version"
	// KRaftVersion enables dynamic voters (KIP-853). Its level is stored in control records, not in the Image.
	KRaftVersion = "kraft.version"
	// ShareVersion enables share groups at level 1 (KIP-932), and their dead letter queues at level 2 (KIP-1191).
	ShareVersion = "share.version"
	// StreamsVersion enables streams groups (KIP-1071).
	StreamsVersion = "streams.version"
	// TransactionVersion enables tagged fields in transaction state records at level 1, and KIP-890 at level 2.
	TransactionVersion = "transaction.version"
)

// RecordsDiffer reports whether the metadata.version level has records or fields that the version lower cannot store.
func RecordsDiffer(lower, level int16) bool {
	changes := []int16{Level3_4IV0, Level3_5IV2, 13, Level3_6IV2, Level3_7IV0, Level3_7IV2, Level4_0IV1, Level4_3IV0, Level4_4IV1, Level4_4}
	return slices.ContainsFunc(changes, func(at int16) bool { return lower < at && at <= level })
}

// SupportsCordonedDirs reports whether a cluster at the given metadata.version can record cordoned log directories.
func SupportsCordonedDirs(level int16) bool { return level == 0 || level >= Level4_3IV0 }

// AssignsDirectories reports whether a cluster at the given metadata.version records the log directory of each replica.
func AssignsDirectories(level int16) bool { return level == 0 || level >= Level3_7IV2 }

// ShrinkBumpsLeaderEpoch reports whether an ISR shrink bumps the leader epoch at the given metadata.version (KAFKA-15021).
func ShrinkBumpsLeaderEpoch(level int16) bool { return level > 0 && level < Level3_6IV0 }

// recordVersion returns the version in which a cluster at the given metadata.version writes r. Level 0 means unknown,
// as before the first FeatureLevelRecord, and counts as LevelCurrent.
func recordVersion(r Record, level int16) int16 {
	if level == 0 {
		level = LevelCurrent
	}
	switch r := r.(type) {
	case *RegisterBrokerRecord:
		return stepped(level, Level3_3IV3, Level3_4IV0, Level3_7IV2, Level4_3IV0)
	case *PartitionRecord:
		return stepped(level, Level3_7IV2, Level4_0IV1)
	case *PartitionChangeRecord:
		return stepped(level, Level3_7IV2, Level4_0IV1)
	case *BrokerRegistrationChangeRecord:
		return registrationChangeVersion(r)
	}
	return r.MaxVersion()
}

// stepped returns the number of steps that level has reached. Version n requires the level steps[n-1].
func stepped(level int16, steps ...int16) (version int16) {
	for _, step := range steps {
		if level >= step {
			version++
		}
	}
	return version
}

// registrationChangeVersion returns the lowest version that has all fields that r sets.
func registrationChangeVersion(r *BrokerRegistrationChangeRecord) int16 {
	switch {
	case r.CordonedLogDirs != nil:
		return 3
	case len(r.LogDirs) > 0:
		return 2
	case r.InControlledShutdown != 0:
		return 1
	}
	return 0
}

// BrokerFeatures returns the features that a broker registers with and advertises to clients. They are those of Apache
// Kafka 4.4. Controllers reject a broker that lacks a finalized level, and a level that a broker lacks.
func BrokerFeatures() []BrokerFeature {
	return []BrokerFeature{
		{Name: ELRVersion, MaxSupportedVersion: 1},
		{Name: GroupVersion, MaxSupportedVersion: 1},
		{Name: KRaftVersion, MaxSupportedVersion: 1},
		{Name: MetadataVersion, MinSupportedVersion: LevelMin, MaxSupportedVersion: LevelCurrent},
		{Name: ShareVersion, MaxSupportedVersion: 2},
		{Name: StreamsVersion, MaxSupportedVersion: 1},
		{Name: TransactionVersion, MaxSupportedVersion: 2},
	}
}
