package api

import (
	"context"
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// forwardConfigChanges forwards an AlterConfigs or IncrementalAlterConfigs request, except for the resources that this broker
// has to process itself. It rejects changes to its own configs that it could not apply, because the controller sees neither
// its server.properties nor its key stores. It also changes log levels locally. (Kafka class ConfigAdminManager.)
func (s *Server) forwardConfigChanges(ctx context.Context, r *Request) ([]byte, error) {
	local := s.alterLocalConfigs(ctx, r)
	if len(local.results) == 0 && local.cordon == nil {
		return s.forwardAndAwait(ctx, r)
	}
	rest, resp := *r, local.rest.ResponseKind()
	var err error
	if rest.Body, err = wire.AppendMessage(nil, local.rest); err != nil {
		return nil, err
	}
	if local.remaining > 0 { // log levels can be changed even while there is no controller
		var body []byte
		if body, err = s.forwardAndAwait(ctx, &rest); err == nil {
			err = resp.ReadFrom(body)
		}
	}
	if err == nil && local.cordon != nil && accepted(resp, s.ownResource()) {
		s.awaitCordon(ctx, *local.cordon)
	}
	if err != nil {
		return nil, err
	}
	s.apis[r.Key].check.appendResults(resp, local.results)
	return wire.AppendMessage(nil, resp)
}

// accepted reports whether an AlterConfigs or IncrementalAlterConfigs response lists a resource without an error.
func accepted(resp kmsg.Response, r metadata.ConfigResource) bool {
	var results []kmsg.AlterConfigsResponseResource
	switch resp := resp.(type) {
	case *kmsg.AlterConfigsResponse:
		results = resp.Resources
	case *kmsg.IncrementalAlterConfigsResponse:
		for _, result := range resp.Resources {
			results = append(results, kmsg.AlterConfigsResponseResource(result))
		}
	}
	for _, result := range results {
		if int8(result.ResourceType) == r.Type && result.ResourceName == r.Name {
			return result.ErrorCode == 0
		}
	}
	return false
}

// localConfigChanges is the outcome of the part of a config change that a broker processes before it forwards the request.
type localConfigChanges struct {
	results   []reflect.Value // response elements for the resources that are not forwarded
	rest      kmsg.Request    // the request without those resources
	remaining int             // the number of resources in rest
	cordon    *string         // the new value of this broker's cordoned.log.dirs, if the request can change it
}

// alterLocalConfigs changes log levels and validates changes to this broker's configs. Validation reads files, so it does
// nothing for a caller without AlterConfigs on the cluster; the controller rejects that caller.
func (s *Server) alterLocalConfigs(ctx context.Context, r *Request) (local localConfigChanges) {
	if !s.authorizeSilently(r, acl.AlterConfigs, acl.Cluster, acl.ClusterName) {
		return local
	}
	local.rest = kmsg.RequestForKey(r.Key)
	local.rest.SetVersion(r.Version)
	if s.decode(local.rest, r.Body) != nil {
		return local
	}
	var changes []alteration
	var validateOnly bool
	switch req := local.rest.(type) {
	case *kmsg.AlterConfigsRequest:
		changes, validateOnly = replacements(req), req.ValidateOnly
	case *kmsg.IncrementalAlterConfigsRequest:
		changes, validateOnly = increments(req), req.ValidateOnly
	}
	next := 0
	local.results = s.apis[r.Key].check.removeItems(local.rest, func(reflect.Value) (remove bool, err error) {
		a := &changes[next]
		next++
		if a.Resource.Type == metadata.ResourceBrokerLogger {
			return true, s.alterLoggers(ctx, r, a, validateOnly)
		}
		if a.Resource.Type != metadata.ResourceBroker || a.Resource.Name == "" {
			return false, nil
		}
		var configs map[string]string
		if err = s.checkOwnID(a.Resource.Name); err == nil {
			configs, err = s.Rules.CheckConfig(s.Metadata(), a.AlterConfig)
		}
		if isUnsupportedConfig(err) {
			return true, err
		}
		if err != nil {
			return true, errcode.New(kerr.InvalidRequest, err.Error())
		}
		if !validateOnly && s.mayCordon(a) {
			local.cordon = new(configs[controller.CordonedKey])
		}
		return false, nil
	})
	local.remaining = len(changes) - len(local.results)
	return local
}
