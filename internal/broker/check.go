package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/quorum/mode"
	"github.com/gregor-kafka/gregor/vfs"
)

// Check adds to a report what Start would reject or log about a configuration that config.Load has read. It runs the
// startup steps that precede the binding of ports, so it loads key stores and JAAS entries. It opens no port, connects
// to no host, and does not look into the log directories.
func Check(c *config.Broker, report *config.Report) {
	_, listenersErr := c.Listeners()
	voters, votersErr := c.QuorumVoters()
	if !c.IsSet("listeners") || listenersErr != nil || votersErr != nil {
		return // the report has the cause, and every step depends on these keys
	}
	b := &Broker{logger: slog.New(reportHandler{report: report}), env: Env{FS: vfs.NewMem(), Network: offlineNetwork{}}.complete(), mode: c.Mode()}
	canceled, cancel := context.WithCancel(context.Background())
	cancel() // requests to other hosts then fail at once, without retries
	report.AddError(b.makeAuthorizer(canceled, c))
	errs := []error{b.setUpSecurity(canceled, c)}
	if joined, ok := errs[0].(interface{ Unwrap() []error }); ok {
		errs = joined.Unwrap()
	}
	for _, err := range errs {
		if errors.Is(err, context.Canceled) {
			report.Add(config.SeverityInfo, strings.TrimSuffix(err.Error(), context.Canceled.Error())+"not checked, because that needs a connection")
		} else {
			report.AddError(err)
		}
	}
	report.AddError(b.stop(context.Background()))
	if b.mode.Clustered() {
		_, err := quorumTuning(c)
		report.AddError(err)
	} else {
		report.AddError(checkStandalone(c, voters))
	}
}

// checkStandalone runs the ownership check of a standalone node as if its log directories were new.
func checkStandalone(c *config.Broker, voters []config.Voter) error {
	e := configInputs(c)
	e.Mode, e.Image, e.Metadata.Empty = mode.Standalone, metadata.NewImage(""), true
	e.Logs.NodeID = int32(c.Int("node.id"))
	if !c.IsSet("node.id") && len(voters) > 0 {
		e.Logs.NodeID = voters[0].ID // the log directories supply the ID, and it may be the right one
	}
	result := ownership.Check(e, permissions(c))
	return result.Err()
}

// offlineNetwork is a Network on which no connection can be made.
type offlineNetwork struct{ hostNetwork }

// Dial implements Network.
func (offlineNetwork) Dial(context.Context, string, string) (net.Conn, error) {
	return nil, context.Canceled
}

// A reportHandler is a slog.Handler that turns messages into the problems of a report.
type reportHandler struct {
	report *config.Report
	attrs  []slog.Attr
}

func (reportHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo
}

func (h reportHandler) WithGroup(string) slog.Handler { return h }

func (h reportHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return reportHandler{h.report, slices.Concat(h.attrs, attrs)}
}

func (h reportHandler) Handle(_ context.Context, r slog.Record) error {
	var details []string
	for _, a := range slices.AppendSeq(slices.Clone(h.attrs), r.Attrs) {
		details = append(details, fmt.Sprintf("%s: %v", a.Key, a.Value))
	}
	message, severity := r.Message, config.SeverityInfo
	if len(details) > 0 {
		message += " (" + strings.Join(details, "; ") + ")"
	}
	if r.Level >= slog.LevelWarn {
		severity = config.SeverityWarning
	}
	h.report.Add(severity, message)
	return nil
}
