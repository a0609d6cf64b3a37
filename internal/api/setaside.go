package api

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/api/inspect"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
)

// listSetAside serves extension.SetAsideTag of DescribeLogDirs.
func (s *Server) listSetAside(req, resp *kmsg.Tags) error {
	if _, requested := extension.Find(req, extension.SetAsideTag); !requested {
		return nil
	}
	s.Logs.ScanSetAside()
	list, err := json.Marshal(inspect.SetAside(s.Logs.SetAsideEntries()))
	resp.Set(extension.SetAsideTag, list)
	return err
}

// removeSetAside serves extension.SetAsideTag of AlterReplicaLogDirs.
func (s *Server) removeSetAside(ctx context.Context, r *Request, req, resp *kmsg.Tags) {
	path, requested := extension.Find(req, extension.SetAsideTag)
	if !requested {
		return
	}
	var failure []byte
	if err := s.Logs.RemoveSetAside(string(path), discard.Requested); err != nil {
		failure = []byte(err.Error())
	} else {
		s.audit(ctx, r, audit.Change{Action: "set-aside data removed", Item: fmt.Sprintf("broker %d, %s", s.NodeID, path)})
	}
	resp.Set(extension.SetAsideTag, failure)
}
