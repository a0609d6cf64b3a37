package api

import (
	"cmp"
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file keeps admin requests from breaking an internal topic, or deleting a protected one. Both the broker that
// forwards a request and the controller that serves it check it, because either of the two may run Apache Kafka or an older release. An item for
// which the caller has no permission passes, so that it gets the authorization error.

// protectedAPIs are the requests that protectInternalTopics can change.
var protectedAPIs = []kmsg.Key{kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.CreatePartitions, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs}

// protectInternalTopics removes the harmful items from a request, and returns a function that adds their errors to the
// response. It returns nil if it has not changed the request.
func (s *Server) protectInternalTopics(r *Request, req kmsg.Request) (complete func(kmsg.Response)) {
	var errs []error // one for each item
	var extended bool
	switch req := req.(type) {
	case *kmsg.DeleteTopicsRequest:
		return s.protectFromDeletion(r, req)
	case *kmsg.CreateTopicsRequest:
		for i := range req.Topics {
			errs = append(errs, s.checkInternalCreation(r, &req.Topics[i]))
			extended = s.addMissingOverrides(&req.Topics[i]) || extended
		}
	case *kmsg.CreatePartitionsRequest:
		errs = mapList(req.Topics, func(t kmsg.CreatePartitionsRequestTopic) error { return s.checkInternalWidening(r, t.Topic) })
	case *kmsg.AlterConfigsRequest:
		errs = s.checkInternalConfigs(r, replacements(req))
	case *kmsg.IncrementalAlterConfigsRequest:
		errs = s.checkInternalConfigs(r, increments(req))
	}
	if !extended && cmp.Or(errs...) == nil {
		return nil
	}
	items := s.apis[r.Key].check
	rejected := items.removeItems(req, func(reflect.Value) (remove bool, err error) {
		err, errs = errs[0], errs[1:]
		return err != nil, err
	})
	return func(resp kmsg.Response) { items.appendResults(resp, rejected) }
}

// forwardProtected forwards a request without the items that would break an internal topic.
func (s *Server) forwardProtected(ctx context.Context, a *api, r *Request) ([]byte, error) {
	req := a.key.Request()
	req.SetVersion(r.Version)
	if !slices.Contains(protectedAPIs, a.key) || s.decode(req, r.Body) != nil { // the controller rejects a malformed request
		return s.sendToController(ctx, a, r)
	}
	complete := s.protectInternalTopics(r, req)
	if complete == nil {
		return s.sendToController(ctx, a, r)
	}
	rest, resp := *r, req.ResponseKind()
	var err error
	if rest.Body, err = wire.AppendMessage(nil, req); err != nil {
		return nil, err
	}
	body, err := s.sendToController(ctx, a, &rest)
	if err == nil {
		err = resp.ReadFrom(body)
	}
	if err != nil {
		return nil, err
	}
	complete(resp)
	return wire.AppendMessage(nil, resp)
}

func (s *Server) allowedOnTopicOrCluster(r *Request, op acl.Operation, name string) bool {
	return s.authorizeSilently(r, op, acl.Topic, name) || s.authorizeSilently(r, op, acl.Cluster, acl.ClusterName)
}

func (s *Server) protectFromDeletion(r *Request, req *kmsg.DeleteTopicsRequest) func(kmsg.Response) {
	var rejected []kmsg.DeleteTopicsResponseTopic
	c, img := s.Config(), s.Metadata()
	rejects := func(d controller.DeletedTopic) bool {
		d.Err = controller.CheckDeletable(img, d.Name)
		if c.Protects(d.Name) {
			d.Err = errcode.New(kerr.PolicyViolation, c.InternalTopic(d.Name).Rejection("its deletion cannot be undone").Error())
		}
		if d.Err == nil || !s.allowedOnTopicOrCluster(r, acl.Delete, d.Name) {
			return false
		}
		if !slices.ContainsFunc(rejected, func(t kmsg.DeleteTopicsResponseTopic) bool { return *t.Topic == d.Name && t.TopicID == d.ID }) {
			rejected = append(rejected, deletedTopic(d))
		}
		return true
	}
	req.TopicNames = slices.DeleteFunc(req.TopicNames, func(name string) bool { return rejects(controller.DeletedTopic{Name: name}) })
	req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.DeleteTopicsRequestTopic) bool {
		if found := img.TopicByID(t.TopicID); found != nil {
			return rejects(controller.DeletedTopic{Name: found.Name, ID: found.ID})
		}
		return t.Topic != nil && rejects(controller.DeletedTopic{Name: *t.Topic})
	})
	if rejected == nil {
		return nil
	}
	return func(resp kmsg.Response) {
		deleted := resp.(*kmsg.DeleteTopicsResponse)
		deleted.Topics = append(deleted.Topics, rejected...)
	}
}

// checkInternalCreation rejects an internal topic with harmful configs, and a topic whose name would prevent the
// creation of an internal topic.
func (s *Server) checkInternalCreation(r *Request, t *kmsg.CreateTopicsRequestTopic) error {
	internal := s.Config().InternalTopic(strings.ReplaceAll(t.Topic, ".", "_"))
	if internal == nil || s.Metadata().Topic(internal.Name) != nil || !s.allowedOnTopicOrCluster(r, acl.Create, t.Topic) {
		return nil
	}
	if t.Topic != internal.Name && s.Config().Protects(internal.Name) {
		return errcode.New(kerr.InvalidTopicException, internal.Rejection("it could not be created next to "+t.Topic+", because the names collide").Error())
	}
	configs := requestedConfigs(t)
	if t.Topic == topic.RemoteLogMetadata { // a Kafka broker sends its configured retention, and stops if that is rejected
		delete(configs, "retention.ms")
	}
	return asInvalidConfig(s.Config().CheckProtectedChange(t.Topic, nil, configs))
}

// addMissingOverrides shields a new internal topic from this node's defaults. It reports whether it has added a config.
func (s *Server) addMissingOverrides(t *kmsg.CreateTopicsRequestTopic) bool {
	if s.Config().InternalTopic(t.Topic) == nil {
		return false
	}
	missing := s.Config().MissingOverrides(t.Topic, requestedConfigs(t))
	for _, c := range t.Configs {
		delete(missing, c.Name) // an invalid value must reach the controller, which rejects it
	}
	for _, key := range slices.Sorted(maps.Keys(missing)) {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: new(missing[key])})
	}
	return len(missing) > 0
}

func requestedConfigs(t *kmsg.CreateTopicsRequestTopic) map[string]string {
	configs := map[string]string{}
	for _, c := range t.Configs {
		if c.Value != nil {
			configs[c.Name] = *c.Value
		}
	}
	return configs
}

func (s *Server) checkInternalWidening(r *Request, name string) error {
	internal := s.Config().InternalTopic(name)
	switch {
	case internal == nil || !s.authorizeSilently(r, acl.Alter, acl.Topic, name):
	case name == topic.RemoteLogMetadata: // even if it is unprotected, because Kafka's brokers would fail at startup
		return errcode.New(kerr.InvalidPartitions,
			"the partition count of "+name+" cannot change, because it determines where the metadata of remote segments is found")
	case s.Config().Protects(name):
		return errcode.New(kerr.InvalidPartitions, internal.Rejection("most of its records would no longer be found with another partition count").Error())
	}
	return nil
}

// checkInternalConfigs returns an error or nil for each change. It leaves all other validation to the controller.
func (s *Server) checkInternalConfigs(r *Request, changes []alteration) []error {
	c, img := s.Config(), s.Metadata()
	rules := controller.Rules{
		ValidateConfigs: func(metadata.ConfigResource, map[string]string) error { return nil },
		ListConfig: func(_ metadata.ConfigResource, key string) (string, bool) {
			return c.ListDefault(config.ScopeTopic, key)
		},
	}
	return mapList(changes, func(a alteration) error {
		name := a.Resource.Name
		if a.Resource.Type != metadata.ResourceTopic || !c.Protects(name) || !s.authorizeSilently(r, acl.AlterConfigs, acl.Topic, name) {
			return nil
		}
		after, err := rules.CheckConfig(img, a.AlterConfig)
		if err != nil {
			return err
		}
		return asInvalidConfig(c.CheckProtectedChange(name, img.TopicConfigs(name), after))
	})
}

func asInvalidConfig(err error) error {
	if err == nil {
		return nil
	}
	return errcode.New(kerr.InvalidConfig, err.Error())
}
