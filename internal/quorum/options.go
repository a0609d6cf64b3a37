package quorum

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// Options configure a Quorum. FS, Dir, NodeID and ClusterID must be set.
type Options struct {
	FS        vfs.FS
	Dir       string // log directory that holds __cluster_metadata-0 (metadata.log.dir)
	NodeID    int32
	ClusterID string
	Logger    *slog.Logger     // nil discards the log
	Now       func() time.Time // time.Now when nil

	// SnapshotBytes is how much the log grows before a snapshot is taken. It is also the segment size. The default is 1
	// MiB.
	SnapshotBytes int64

	// OnFailure is called once, from one of the quorum's goroutines, when the log can no longer be written. It must not
	// call Close. It may be nil.
	OnFailure func(error)

	// FirstUsers are SCRAM credentials that are added when this node bootstraps a cluster, even in a directory that
	// kafka-storage has formatted.
	FirstUsers []metadata.Record

	// NewHistoryID returns a random history ID (see package lineage). If it is nil, this node assigns none.
	NewHistoryID func() string

	// WithELR are appended to the records of kafka-storage format if those enable eligible leader replicas.
	WithELR []metadata.Record

	// Peers describes the other controllers. It is nil on a standalone node.
	Peers *Peers

	peers *peers // Peers with defaults; never nil after Read

	// OnBroken is called once when a committed batch cannot be applied. The Image then stays unchanged until the next
	// startup. It may be nil.
	OnBroken func(error)
}

const defaultSnapshotBytes = 1 << 20

// Peers describes the voters of a multi-node quorum and how this node reaches them. Connections go to their controller
// listeners; see Hello.
type Peers struct {
	// Voters is controller.quorum.voters, which may include this node. Voters that are stored in the log override it.
	Voters []Voter
	// Discovered means that Voters is not configured, but was found at the Bootstrap addresses when the cluster formed.
	Discovered bool

	// Source makes this node an observer. An observer finds the leader through Voters and Bootstrap
	// (controller.quorum.bootstrap.servers, as host:port), of which at least one must not be empty.
	Source    Source
	Bootstrap []string

	DirectoryID uuid.UUID // id of this node's metadata directory
	// Endpoints are this controller's advertised listeners. Without any, a new log does not store the voters.
	Endpoints []metadata.Endpoint
	// CopyName is gregor.copy.name. A copy has a history of its own, and uses only the configured addresses of
	// controllers.
	CopyName string
	// TakeOver announces that the caller is going to call Quorum.TakeOver, unless this node is already the only voter.
	TakeOver bool
	// AcceptLoss gives up another cluster that this controller has seen before, unless it still responds.
	AcceptLoss bool
	// FirstRecords are appended to the feature levels when this node bootstraps a cluster.
	FirstRecords []metadata.Record

	// Listener is the name of the controller listener that Dial is for.
	Listener string
	// Dial connects to the controller listener of another voter, and authenticates if the listener requires it.
	Dial func(ctx context.Context, address string) (net.Conn, error)

	FastFailover *FastFailover // nil leaves only the timeouts

	Tuning
}

// A Voter is an item of controller.quorum.voters.
type Voter struct {
	ID      int32
	Address string // host:port of its controller listener
}

// trailing is how many entries before the end of a snapshot stay in the log for followers that lag slightly. Followers
// that lag more are sent the snapshot.
const trailing = 1000

// newPeers fills in the defaults and the derived fields.
func newPeers(p Peers) *peers {
	p.Tuning = p.withDefaults()
	c := &peers{Peers: p, trailing: trailing}
	for _, v := range p.Voters {
		c.voters = append(c.voters, v.ID)
	}
	return c
}

// peers is Peers with the fields that are derived from it or that only tests set.
type peers struct {
	Peers
	voters    []int32        // ids of Peers.Voters
	transport raft.Transport // nil selects the network transport
	trailing  uint64         // see the constant
}

// resolve fills in the defaults, and returns the mode that the options select.
func (o *Options) resolve() mode.Mode {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.OnBroken == nil {
		o.OnBroken = func(error) {}
	}
	o.SnapshotBytes = cmp.Or(o.SnapshotBytes, defaultSnapshotBytes)
	if o.Peers != nil {
		o.peers = newPeers(*o.Peers)
	}
	switch {
	case o.peers == nil:
		// A standalone node uses the fetch timeout only as the deadline of its disk.
		o.peers = newPeers(Peers{FetchTimeout: standaloneDiskDeadline})
		return mode.Standalone
	case o.peers.Source != nil:
		return mode.Observer
	}
	return mode.Voter
}
