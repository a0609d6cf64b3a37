// Package host declares what a broker and its schema registry need of each other. It lets the broker be built without the registry
// and its parsers.
package host

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Maker returns the registry of a broker. It starts nothing.
type Maker func(Node) Registry

// A Registry is one broker's schema registry. Its methods may be called concurrently.
type Registry interface {
	// Start begins to follow _schemas, unless it has begun. Serve and Validate call it too.
	Start()
	// Close stops what Start has begun.
	Close()

	// Handler returns the handler of the registry's listener.
	Handler(Authenticator) http.Handler
	// Serve answers a request that has arrived through the Kafka protocol.
	Serve(ctx context.Context, caller security.Caller, r extension.RegistryRequest) extension.RegistryResponse

	// Validate calls appendChecked with a checker for a topic's rules, and again if the registry was not up to date or the
	// record set has had to wait.
	Validate(ctx context.Context, topic string, rules record.SchemaRules, set []byte, appendChecked func(record.Checker) error) error

	// Snapshot returns the records of a backup, unless the offset that the state has reached is unchanged. It fails rather than
	// return a state that may lack schemas.
	Snapshot(unchanged int64) (_ []store.Record, offset int64, _ error)
	// Status never waits.
	Status() Status
}

// ErrNotCurrent matches an error of Validate after which the producer should retry.
var ErrNotCurrent = errors.New("the schema registry is not up to date")

// A Status describes a registry for health checks and metrics.
type Status struct {
	Started, Loaded    bool
	Subjects, Versions int
	Problems           []problem.Problem
	Responses          map[int]int64 // by HTTP status
	RejectedBatches    int64
	Used, Limits       Memory
}

// An Authenticator identifies the sender of an HTTP request.
type Authenticator func(*http.Request) (security.Caller, error)

// A LimitError from an Authenticator means that the sender has failed too often.
type LimitError interface {
	error
	RetryAfter() string // the value of the header Retry-After
}

// A TransportError from an Authenticator means that the connection is not fit for credentials, so the response asks for none.
type TransportError struct{ Err error }

func (e TransportError) Error() string { return e.Err.Error() }

// A Node is the broker of a registry.
type Node struct {
	Cluster
	ID            int32
	ClusterID     string
	Authorizer    *acl.Authorizer // nil allows everything
	Now           func() time.Time
	Logger        *slog.Logger
	RecordChanges audit.Recorder
	Memory        Memory
	ReadOnly      bool   // every change is rejected
	Level         string // the default compatibility level in the broker's configuration, or ""
}

// Memory is the registry's part of the broker's memory, in bytes. As a limit, 0 means none.
type Memory struct {
	Stored   int64 // all versions and settings
	Cache    int64 // compiled schemas
	Work     int64 // parsing, comparing and validating
	Messages int64 // large requests and responses
}

// A Topic is what the metadata says about _schemas.
type Topic struct {
	ID              uuid.UUID // zero if there is no such topic
	Leader, Epoch   int32
	FullyReplicated bool             // all replicas are in sync
	Unsuitable      *problem.Problem // why the topic cannot hold the registry's state, or nil

	// Recoveries grows with each recovery of the cluster's metadata, after which Progress may have gone back.
	Recoveries int32

	// Mirror names the mirror that copies the topic. The registry is then read-only.
	Mirror string
	// Failover is the leader epoch in which a failover has last ended such a copy, or 0.
	Failover int32
	// Replaced changes when the mirror has removed records. Others may have got their offsets.
	Replaced int64

	Enabled  bool // some broker has a registry listener
	Owned    bool // the metadata has a Progress
	Progress extension.RegistryProgress
}

// Errors of a Cluster.
var (
	ErrOutOfRange  = errors.New("the offset is out of range")
	ErrCorrupt     = errors.New("the offset is corrupt or lost")
	ErrNotAppended = errors.New("the change was not stored")
	ErrNoRegistry  = errors.New("it runs Apache Kafka, or a gregor without the registry")
)

// A Cluster gives the registry its topic and the other brokers.
type Cluster interface {
	// Topic also returns a channel that the next metadata change closes.
	Topic() (Topic, <-chan struct{})
	// Current reports whether this broker is known to have the latest metadata.
	Current() bool
	// WentBack reports whether the metadata was restored to an earlier state, or another cluster continues its history.
	WentBack() bool
	// MayHaveGoneBack is like WentBack, but is also true while this broker cannot tell a rollback from late metadata.
	MayHaveGoneBack() bool
	CreateTopic(context.Context) error
	// HasTopic reports whether any topic has a name.
	HasTopic(name string) bool

	// Start returns the log start offset, and End the high watermark.
	Start(context.Context, Topic) (int64, error)
	End(context.Context, Topic) (int64, error)
	// Fetch returns committed batches, and waits if there are none. The last one may be incomplete.
	Fetch(ctx context.Context, t Topic, offset int64, wait time.Duration) ([]byte, error)
	// Append appends a batch at an offset if this broker leads the topic, and waits until it is committed. The offset 0 is not
	// checked. Unless the error matches ErrNotAppended or record.ErrTooLarge, the batch may have been appended.
	Append(ctx context.Context, t Topic, at int64, batch []byte) error

	// StoreProgress advances the progress and returns it. The result covers all writes that were acknowledged before the call.
	StoreProgress(context.Context, extension.RegistryProgress) (extension.RegistryProgress, error)
	Forward(ctx context.Context, broker int32, r extension.RegistryRequest) (extension.RegistryResponse, error)
	// OtherRegistries returns the group in which Confluent's registry and Karapace elect their writer, and its size.
	OtherRegistries(context.Context) (group string, members int, _ error)
}
