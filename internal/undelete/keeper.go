package undelete

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// Options are the parts of a broker that a Keeper uses.
type Options struct {
	NodeID     int32
	Logs       *logdir.Manager
	Settings   Settings
	Authorizer *acl.Authorizer // nil if the broker has none
	Replica    func(topic.Partition) (*replica.Partition, error)
	Controller interface {
		ChangeDeleted(context.Context, undeletestate.Change) (undeletestate.Result, error)
	}
	Peers interface {
		AskDeleted(ctx context.Context, broker int32, r undeletion.Request) (undeletion.Response, error)
	}
	// RemoteDeleted returns the offset after the last remote segment of a partition whose deletion has begun, or 0.
	RemoteDeleted func(topicName string, id uuid.UUID, partition int32) (end int64, _ error)
	// RemoteExpired returns the offset to which remote retention would raise a log start with other limits, or 0.
	RemoteExpired func(p topic.Partition, retentionMs, retentionBytes int64) int64
	// StoreFormer makes the log directories store Keeper.Former.
	StoreFormer func()

	RecordChanges audit.Recorder

	// Holds keeps grace periods from ending, because lost metadata may have undeleted a listed topic.
	Holds  hold.Gate
	Now    func() time.Time
	Logger *slog.Logger
}

// A Keeper keeps a broker's logs of deleted topics, and the records that only a changed setting deletes. All methods may
// be called concurrently, except Notice, KeepDeleted and Applied.
type Keeper struct {
	o       Options
	applied atomic.Pointer[metadata.Image] // the logs and the replicas have reached this image; nil before the first one
	listed  atomic.Pointer[list]           // see listOf
	wake    chan struct{}                  // capacity 1; signals a change of the list

	former       formerSettings
	review       chan struct{} // capacity 1; signals a change of former
	keepsExpired atomic.Bool   // see checkUnknown
	mustAskPeers atomic.Bool   // see askPeers
	// isNew means that the log directories had no stored settings, and that no other broker has responded yet. After
	// LoadFormer, it belongs to RunRetention.
	isNew bool
	// releasing has the logs with segments below an offset that the controller has released. It belongs to Run.
	releasing map[*commitlog.Log]int64
}

// NewKeeper returns a Keeper that has not seen any metadata yet.
func NewKeeper(o Options) *Keeper {
	k := &Keeper{o: o, wake: make(chan struct{}, 1), review: make(chan struct{}, 1), releasing: map[*commitlog.Log]int64{}}
	k.former.view.Store(new(formerView))
	return k
}

// KeepsAnything reports whether any topic or record is in its grace period.
func (k *Keeper) KeepsAnything(img *metadata.Image) bool {
	return len(k.listOf(img).topics)+len(k.former.view.Load().hidden.Topics) > 0
}

// KeepDeleted closes the logs of the topics that a delta deletes, opens those that it undeletes, and removes those that it
// releases. The replicas of the deleted topics must have stopped, and those of new topics must not have logs yet.
func (k *Keeper) KeepDeleted(d *metadata.Delta) {
	var deletions []logdir.Deletion
	for _, t := range d.DeletedTopics {
		if !undeletestate.Keeps(d.After, t.ID) {
			continue
		}
		for n, p := range t.Partitions {
			id := topic.Partition{Topic: t.Name, Partition: int32(n)}
			if log := k.o.Logs.Log(id); log != nil && log.TopicID() == t.ID {
				deletions = append(deletions, logdir.Deletion{Partition: id, ClosedIn: p.LeaderEpoch})
			}
		}
	}
	var err error
	if len(deletions) > 0 {
		err = k.o.Logs.KeepDeleted(deletions)
	}
	if len(deletions) > 0 || undeletestate.Changed(d) || k.applied.Load() == nil {
		err = errors.Join(err, k.reconcile(d.After))
	}
	if err != nil && !errors.Is(err, logdir.ErrClosed) {
		k.o.Logger.Error("cannot keep or reopen the logs of deleted topics", "err", err)
	}
}

// reconcile does with each kept log what the metadata says about its topic.
func (k *Keeper) reconcile(img *metadata.Image) error {
	var undeletions []logdir.Undeletion
	var errs []error
	configs := map[uuid.UUID]commitlog.Config{}
	for _, log := range k.o.Logs.KeptLogs() {
		switch t := img.TopicByID(log.TopicID); {
		case !undeletestate.Keeps(img, log.TopicID):
			k.o.Logs.RemoveKept(log)
		case t == nil:
		case !k.needsLog(t, log.Partition):
			errs = append(errs, k.o.Logs.SetAsideKept(log, t.Name))
		default:
			if _, known := configs[t.ID]; !known {
				configs[t.ID] = k.o.Settings.LogConfig(img, t.Name)
			}
			undeletions = append(undeletions, logdir.Undeletion{Log: log, Topic: t.Name, Config: configs[t.ID]})
		}
	}
	return errors.Join(append(errs, k.o.Logs.Undelete(undeletions))...)
}

// needsLog reports whether this broker has a replica of a partition, but no log for it.
func (k *Keeper) needsLog(t *metadata.Topic, n int32) bool {
	return n >= 0 && int(n) < len(t.Partitions) && slices.Contains(t.Partitions[n].Replicas, k.o.NodeID) &&
		k.o.Logs.Log(topic.Partition{Topic: t.Name, Partition: n}) == nil
}

// Applied tells the Keeper that all components of the broker have applied a delta.
func (k *Keeper) Applied(d *metadata.Delta) {
	k.applied.Store(d.After)
	if undeletestate.Changed(d) {
		signal(k.wake)
	}
}

// appliedPoll is how often a request checks whether the broker has applied the metadata that it needs.
const appliedPoll = 5 * time.Millisecond

// awaitApplied returns the first applied image that includes a metadata offset.
func (k *Keeper) awaitApplied(ctx context.Context, offset int64) (img *metadata.Image, _ error) {
	err := backoff.Retry(ctx, backoff.Exponential(appliedPoll, 10*appliedPoll), func() bool {
		img = k.applied.Load()
		return img != nil && img.Offset >= offset
	})
	if err != nil {
		return nil, errors.New("the broker lags behind the cluster metadata")
	}
	return img, nil
}

// change sends a change to the controller, and returns its rejection as an error.
func (k *Keeper) change(ctx context.Context, c undeletestate.Change) (undeletestate.Result, error) {
	result, err := k.o.Controller.ChangeDeleted(ctx, c)
	if err == nil && result.Error != "" {
		err = errors.New(result.Error)
	}
	return result, err
}
