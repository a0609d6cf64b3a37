package rpc

import (
	"context"
	"errors"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
)

// ErrNoBestLogElections means that the active controller elects leaders by Kafka's rules.
var ErrNoBestLogElections = errors.New("the active controller is Apache Kafka or an earlier gregor release, which does not compare logs")

// SendLogReports sends a broker's reports to the active controller on another node.
func SendLogReports(ctx context.Context, active ActiveController, broker int32, brokerEpoch int64, reports []bestlog.Report) error {
	req := assignmentRequest(broker, brokerEpoch, nil)
	req.UnknownTags.Set(extension.LogPositionsTag, bestlog.EncodeReports(reports))
	return sendReport(ctx, active, req, ErrNoBestLogElections)
}
