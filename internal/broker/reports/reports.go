package reports

import (
	"context"
	"log/slog"

	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/broker/disks"
	"github.com/gregor-kafka/gregor/internal/broker/lifecycle"
	"github.com/gregor-kafka/gregor/internal/broker/settings"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
)

// Options are the parts of a broker that the reports describe or are sent through.
type Options struct {
	Logs      *logdir.Manager
	Replicas  *replica.Manager
	Disks     *disks.Watch
	Settings  *settings.Settings
	Quorum    *quorum.Quorum
	Image     func() *metadata.Image // the metadata that clients are served with
	Lifecycle *lifecycle.Manager

	// Controller and Repairer receive the reports while this node is the active controller, and Active otherwise.
	Controller interface {
		ReportLogs(ctx context.Context, broker int32, brokerEpoch int64, reports []bestlog.Report) error
	}
	Repairer *controller.Repairer
	Active   *rpc.ControllerClient

	Logger *slog.Logger
}

// Start starts the reports of a broker in a multi-node cluster.
func Start(o Options, started *component.Stack) {
	(&diskReporter{o}).start(started)
	(&logReporter{opts: o, changed: make(chan struct{}, 1)}).start(started)
}
