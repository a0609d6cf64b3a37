package admin

import (
	"context"
	"errors"

	"github.com/gregor-kafka/gregor/internal/extension"
)

var errNoBackupReports = errors.New("the cluster does not record backups")

// ReportBackup tells the cluster that a complete backup of it has just ended. It is not an error if the cluster keeps
// no such record, as Apache Kafka does not.
func (c *Client) ReportBackup(ctx context.Context, r extension.BackupReport) error {
	to, _, err := c.responsiveBroker(ctx)
	if err != nil {
		return err
	}
	req := taggedRequest{tag: extension.BackupReportTag, body: r, subject: "a backup", unsupported: errNoBackupReports}
	if err := req.send(ctx, to, new(extension.LastBackup)); err != errNoBackupReports {
		return err
	}
	return nil
}
