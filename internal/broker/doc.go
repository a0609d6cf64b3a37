// Package broker assembles a node from its configuration. It owns the startup and shutdown order of the components, and
// passes metadata changes to them. (Kafka classes BrokerServer, ControllerServer and BrokerMetadataPublisher.)
//
// Code with state or rules of its own belongs in a subpackage, which takes what it needs as options. The methods of
// Broker are startup steps, and small functions that combine the state of several components, such as health and
// standing.
//
// # Startup
//
//	tier        open the object store, if there is one, and test its settings if they are new
//	security    load certificates, prepare SASL and the authorizer
//	listen      bind the ports, so that a port in use fails the startup before anything changes
//	web         serve metrics, health and the console, so that the remaining steps can be monitored
//	member      in a multi-node cluster: open the controller listeners
//	logdir      lock and inspect the log directories
//	quorum      read the metadata log
//	ownership   check that this node may use the directories; nothing is written before this step
//	logdir      write meta.properties
//	quorum      start as the only voter, one of several voters or an observer; start the controller
//	register    register the broker and catch up with the metadata
//	logdir      load the logs, with their topics' configs
//	replica     apply the metadata to the partitions; the coordinators load their shards
//	cleaner     start compaction
//	tier        replay the remote log metadata in the background
//	unfence     in a multi-node cluster: wait until the controller unfences the broker
//	tier        verify the owner of the tier, and start uploads
//	wire        serve clients
//	tier        start the backup
//
// A dedicated controller skips the steps from register on. Close stops the components in reverse order and waits for
// each of them.
//
// # Metadata changes
//
// The quorum passes each delta first to the authorizer and the quotas, and then to Broker.apply. That applies it in
// this order: dynamic broker configs, topic configs, tiered storage, partitions (which notify the coordinators),
// deleted topics to the group and share coordinators, and then the registry, mirrors and undelete. A proposal on this
// node completes only after all of that, unless a disk has stalled (see package applier).
//
// # Goroutines
//
// The node's component.Stack owns most goroutines of this package and its subpackages. This package checks every 10
// seconds for set-aside directories that an operator has removed. On a dedicated controller, it also checks the free
// space and the quorum's leader.
//
// # Subpackages
//
//	hostenv                the Env, listening sockets and dialing
//	lastknown              the last answers of outside services, for a startup while they fail
//	component              runs background tasks, and stops the started components in reverse order
//	budget                 divides memory and file descriptors
//	settings, envconfig    the effective configuration; the variables of Kafka's container images
//	dircheck               collects the inputs of package ownership, and applies its result
//	quorumrecovery         the node's part in the recovery of a quorum
//	rollback               notices that the metadata has gone back
//	member, links          connections to the controllers, and to other brokers
//	lifecycle              a broker's heartbeats and lease, and all failover timings
//	applier                applies each metadata change, and stops waiting when a disk has stalled
//	disks, reports         withdraw the replicas that cannot write; report logs and disks to the controller
//	coordinators, tiering  build the coordinators, and tiered storage
//	registrynode           the listener of the schema registry, and its access to the cluster
//	channels, firstusers   TLS, SASL and the authorizer; the users of --add-scram
//	clientgate, connlimit  hold back requests until the broker is ready; limit connections
//	problems, rolelog      find the problems of logs and partitions; log role changes
//	consolenode, sampler   the console's connections; the samples for its charts
//	brokertest             helpers for tests; the only subpackage that can refer to Broker
package broker
