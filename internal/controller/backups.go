package controller

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/backupstate"
)

// RecordBackup stores that a complete backup has just ended, and returns the last backup that counts.
func (c *Controller) RecordBackup(ctx context.Context, r extension.BackupReport) (extension.LastBackup, error) {
	return c.decide(ctx, false,
		func(img *metadata.Image, g decisionContext) ([]metadata.Record, extension.LastBackup, error) {
			records, last := backupstate.Record(img, r, g.now)
			return records, last, nil
		})
}
