package api

import (
	"context"
	"encoding/binary"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// serveDiagnostics answers extension.DiagnosticsTag.
func (s *Server) serveDiagnostics(ctx context.Context, r *Request, query []byte) ([]byte, error) {
	if s.Diagnose == nil {
		return nil, errNotServed
	}
	item, err := s.diagnose(ctx, r, query)
	return append(binary.BigEndian.AppendUint32(nil, uint32(s.NodeID)), item...), err
}

// diagnose needs an administrator's permission, because the metrics name all topics, groups and clients, and a profile
// slows the node down.
func (s *Server) diagnose(ctx context.Context, r *Request, query []byte) ([]byte, error) {
	var q extension.DiagnosticsQuery
	if !s.authorize(r, acl.Alter, acl.Cluster, acl.ClusterName) {
		return nil, errcode.New(kerr.ClusterAuthorizationFailed, "a node's health, metrics and profiles need the permission Alter on the cluster")
	}
	if err := json.Unmarshal(query, &q); err != nil {
		return nil, errcode.New(kerr.InvalidRequest, "the query for diagnostics is not valid JSON")
	}
	item, err := s.Diagnose(ctx, q)
	if err != nil {
		return nil, errcode.New(kerr.InvalidRequest, err.Error())
	}
	return item, nil
}
