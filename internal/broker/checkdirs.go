package broker

import (
	"log/slog"
	"path/filepath"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/quorum/mode"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/vfs"
)

// CheckDirs adds an error to a report if Start would reject the log directories because they depend on ZooKeeper. It
// takes no lock and writes nothing, so Kafka may be running. It does nothing if the report already has an error.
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
	store, img, err := metalog.Open(metalog.Options{FS: fsys, Dir: metadataDir(c), Mode: e.Mode, Logger: slog.New(slog.DiscardHandler), Now: time.Now})
	if err != nil {
		report.Add(config.SeverityInfo, "the log directories were not checked, because the metadata log cannot be read: "+err.Error())
		return
	}
	e.Metadata, e.Image = store.Inspection(), img
	report.AddError(store.Close())
	for _, err := range ownership.CheckZooKeeper(e, permissions(c)).Errors {
		report.AddError(err)
	}
}
