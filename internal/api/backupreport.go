package api

import (
	"context"
	"errors"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/rpc"
)

// serveBackupReport answers extension.BackupReportTag.
func (s *Server) serveBackupReport(
	ctx context.Context, _ *Request, report extension.BackupReport,
) (extension.LastBackup, error) {
	if s.ReadOnly {
		return extension.LastBackup{}, errNotServed
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.ControllerWait(s.Mode.Clustered()))
	defer cancel()
	last, err := s.Controller.RecordBackup(ctx, report)
	if errors.Is(err, rpc.ErrNoBackupReports) {
		return last, errNotServed
	}
	if err == nil {
		s.awaitOwnChange(ctx)
	}
	return last, err
}
