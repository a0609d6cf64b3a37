package api

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// alterConfigs replaces the dynamic configs of each resource. Keys that the request omits revert to their defaults.
func (s *Server) alterConfigs(ctx context.Context, r *Request, req *kmsg.AlterConfigsRequest) (*kmsg.AlterConfigsResponse, error) {
	requested := replacements(req)
	s.alter(ctx, r, requested, req.ValidateOnly)
	resp := kmsg.NewPtrAlterConfigsResponse()
	for i := range req.Resources {
		entry := kmsg.NewAlterConfigsResponseResource()
		entry.ResourceType, entry.ResourceName = req.Resources[i].ResourceType, req.Resources[i].ResourceName
		entry.ErrorCode, entry.ErrorMessage = requested[i].result()
		resp.Resources = append(resp.Resources, entry)
	}
	return resp, nil
}

func replacements(req *kmsg.AlterConfigsRequest) []alteration {
	requested := make([]alteration, len(req.Resources))
	for i := range req.Resources {
		r := &req.Resources[i]
		requested[i].Resource = metadata.ConfigResource{Type: int8(r.ResourceType), Name: r.ResourceName}
		requested[i].Replace = true
		for _, c := range r.Configs {
			if c.Value == nil {
				requested[i].err = errcode.New(kerr.InvalidRequest, "config "+c.Name+" has a null value; omit it from the request to reset it")
			}
			requested[i].Changes = append(requested[i].Changes, controller.ConfigChange{Key: c.Name, Op: controller.ConfigSet, Value: c.Value})
		}
	}
	return requested
}

// An alteration is a change to the configs of one resource, and its result.
type alteration struct {
	controller.AlterConfig
	err error
}

// alter validates the changes, passes the valid ones to the controller and stores the result of each one.
func (s *Server) alter(ctx context.Context, r *Request, requested []alteration, validateOnly bool) {
	var allowed []controller.AlterConfig
	var at []int
	for i := range requested {
		a := &requested[i]
		a.Direct = s.forControllers && !r.Forwarded
		if a.Resource.Type == metadata.ResourceBrokerLogger {
			a.err = s.alterLoggers(ctx, r, a, validateOnly)
			continue
		}
		if a.err == nil {
			a.err = cmp.Or(s.checkAlterable(a.Resource), s.authorizeDeadLetters(r, a))
		}
		if a.err == nil {
			allowed, at = append(allowed, a.AlterConfig), append(at, i)
		}
	}
	if len(allowed) == 0 {
		return
	}
	results, err := s.Controller.AlterConfigs(ctx, allowed, validateOnly)
	for n, i := range at {
		requested[i].err = err
		if err == nil { // err is the error of the whole request
			requested[i].err = results[n]
		}
		if a := &requested[i]; a.err == nil && !validateOnly && s.mayCordon(a) {
			s.awaitCordon(ctx, s.Metadata().Configs(a.Resource)[controller.CordonedKey])
		}
	}
}

// result returns the error code and message of the change. An invalid broker config is reported as INVALID_REQUEST,
// unless the client sent the request directly to a controller or the change is unsupported.
func (a *alteration) result() (int16, *string) {
	c := errcode.Of(a.err)
	if a.Resource.Type == metadata.ResourceBroker && c == kerr.InvalidConfig.Code && !a.Direct && !isUnsupportedConfig(a.err) {
		c = kerr.InvalidRequest.Code
	}
	return c, errcode.Message(a.err)
}

func isUnsupportedConfig(err error) bool {
	return errors.As(err, new(controller.UnsupportedConfigError))
}

// checkAlterable rejects invalid resource names. On a broker listener it also rejects the IDs of other brokers, because
// only a broker itself can fully validate its configs. A controller listener accepts them, because that is where
// brokers forward such changes.
func (s *Server) checkAlterable(r metadata.ConfigResource) error {
	switch {
	case r.Type == metadata.ResourceBroker && r.Name != "" && s.Brokers == nil:
		return s.checkOwnID(r.Name)
	case r.Type == metadata.ResourceTopic && r.Name == "":
		return errcode.New(kerr.InvalidRequest, "the topic name is empty; topic configs have no cluster-wide default resource")
	case r.Type == metadata.ResourceTopic:
		if err := topic.ValidateName(r.Name); err != nil {
			return errcode.New(kerr.InvalidTopicException, err.Error())
		}
	}
	return nil
}
