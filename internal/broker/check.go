package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/channels"
	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/broker/dircheck"
	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/broker/member"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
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
	var started component.Stack
	env := Env{FS: vfs.NewMem(), Network: offlineNetwork{hostenv.DefaultNetwork()}}.Complete()
	secured := channels.New(env, slog.New(reportHandler{report: report}), &started)
	canceled, cancel := context.WithCancel(context.Background())
	cancel() // requests to other hosts then fail at once, without retries
	report.AddError(secured.MakeAuthorizer(c, func() bool { return false }))
	errs := []error{secured.SetUp(canceled, c)}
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
	report.AddError(secured.AmbiguousRule()) // only a new cluster would start with it
	report.AddError(started.Stop(context.Background()))
	if c.Mode().Clustered() {
		_, err := member.QuorumTuning(c)
		report.AddError(err)
	} else {
		report.AddError(checkStandalone(c, voters))
	}
}

// checkStandalone runs the ownership check of a standalone node as if its log directories were new.
func checkStandalone(c *config.Broker, voters []config.Voter) error {
	e := dircheck.ConfigInputs(c)
	e.Mode, e.Image, e.Metadata.Empty = mode.Standalone, metadata.NewImage(""), true
	e.Logs.NodeID = int32(c.Int("node.id"))
	if !c.IsSet("node.id") && len(voters) > 0 {
		e.Logs.NodeID = voters[0].ID // the log directories supply the ID, and it may be the right one
	}
	result := ownership.Check(e, dircheck.Permissions(c))
	return result.Err()
}

// offlineNetwork is a Network on which no connection can be made.
type offlineNetwork struct{ hostenv.Network }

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

// CheckDirs adds an error to a report if Start would reject the log directories because they depend on ZooKeeper, or
// had more protection. It takes no lock and writes nothing, so Kafka may be running. It does nothing if the report already has an error.
func CheckDirs(fsys vfs.FS, c *config.Broker, report *config.Report) {
	if report.Err() != nil || len(c.LogDirs()) == 0 {
		return
	}
	e := ownership.Inputs{Mode: mode.Voter} // the image is only the snapshot, as on one of several voters
	if c.Mode() == mode.Observer {
		e.Mode = mode.Observer
	}
	for _, dir := range c.LogDirs() {
		meta, err := checkpoint.ReadMetaProperties(fsys, filepath.Join(dir, checkpoint.MetaPropertyFile))
		e.Logs.Dirs = append(e.Logs.Dirs, logdir.FoundDir{Path: dir, HasMeta: err == nil, Meta: meta})
	}
	log := metalog.Options{FS: fsys, Dir: c.MetadataLogDir(), Mode: e.Mode, Logger: slog.New(slog.DiscardHandler), Now: time.Now}
	store, img, err := metalog.Open(log)
	if err != nil {
		report.Add(config.SeverityInfo, "the log directories were not checked, because the metadata log cannot be read: "+err.Error())
		return
	}
	e.Metadata, e.Image = store.Inspection(), img
	report.AddError(store.Close())
	for _, err := range ownership.CheckZooKeeper(e, dircheck.Permissions(c)).Errors {
		report.AddError(err)
	}
	log.NodeID = e.Logs.Dirs[0].Meta.NodeID
	reportProtection(log, c, report)
}
