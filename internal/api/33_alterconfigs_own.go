package api

import (
	"context"
	"reflect"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// sendOnChecked is sendOn, but changes of this broker's own configs that it could not put in force are refused here: the controller
// sees neither its server.properties nor its key stores. (Kafka class ConfigAdminManager.)
func (s *Server) sendOnChecked(ctx context.Context, r *Request) ([]byte, error) {
	req, refused := s.withoutRefused(r)
	if len(refused) == 0 {
		return sendOn(ctx, s.Active, r)
	}
	rest, resp := *r, req.ResponseKind()
	rest.Body = req.AppendTo(nil)
	body, err := sendOn(ctx, s.Active, &rest)
	if err == nil {
		err = resp.ReadFrom(body)
	}
	list := fieldOf(resp, "Resources")
	list.Set(reflect.Append(list, refused...))
	return resp.AppendTo(nil), err
}

// withoutRefused returns what is left of a request, and the answers to what is not. Files are read only for who has the right.
func (s *Server) withoutRefused(r *Request) (req kmsg.Request, refused []reflect.Value) {
	key := kmsg.Key(r.Key)
	if key != kmsg.AlterConfigs && key != kmsg.IncrementalAlterConfigs || !s.could(r, acl.AlterConfigs, acl.Cluster, acl.ClusterName) {
		return nil, nil
	}
	req = key.Request()
	if req.SetVersion(r.Version); s.decode(req, r.Body) != nil {
		return nil, nil
	}
	var asked []alteration
	switch req := req.(type) {
	case *kmsg.AlterConfigsRequest:
		asked = replacements(req)
	case *kmsg.IncrementalAlterConfigsRequest:
		asked = increments(req)
	}
	own := metadata.ConfigResource{Type: metadata.ResourceBroker, Name: strconv.Itoa(int(s.NodeID))}
	keep(reflect.ValueOf(req).Elem().FieldByName("Resources"), func(item reflect.Value) bool {
		a := asked[0]
		if asked = asked[1:]; a.Resource != own {
			return true
		}
		err := s.Rules.CheckConfig(s.Metadata(), a.AlterConfig)
		if err != nil {
			refused = append(refused, echo(fieldOf(req.ResponseKind(), "Resources").Type().Elem(), item, refuse(kerr.InvalidRequest, *message(err))))
		}
		return err == nil
	})
	return req, refused
}
