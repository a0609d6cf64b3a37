package metadata

// States of a ZkMigrationStateRecord in which ZooKeeper still holds metadata.
const (
	zkMigration    = 1
	zkPreMigration = 2
)

// MigratesFromZooKeeper reports whether a migration from ZooKeeper has begun and is not finalized.
func (i *Image) MigratesFromZooKeeper() bool {
	r := i.zkMigration
	return r != nil && (r.ZkMigrationState == zkMigration || r.ZkMigrationState == zkPreMigration)
}
