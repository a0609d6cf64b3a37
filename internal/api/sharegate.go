package api

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// checkShareGroups returns an error if share groups (KIP-932) are disabled.
func (s *Server) checkShareGroups() error {
	if s.Metadata().Feature(metadata.ShareVersion) < 1 {
		return errcode.New(kerr.UnsupportedVersion, "share groups are disabled in this cluster; enable them with gregor features upgrade share.version=2")
	}
	return nil
}
