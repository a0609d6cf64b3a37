package api

import (
	"context"
	"math"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// describeConfigs returns the requested configs of each resource, or all of them if none are named.
func (s *Server) describeConfigs(ctx context.Context, r *Request, req *kmsg.DescribeConfigsRequest) (*kmsg.DescribeConfigsResponse, error) {
	resp := kmsg.NewPtrDescribeConfigsResponse()
	for i := range req.Resources {
		requested := &req.Resources[i]
		result := kmsg.NewDescribeConfigsResponseResource()
		result.ResourceType, result.ResourceName = requested.ResourceType, requested.ResourceName
		entries, err := s.describeResource(ctx, int8(requested.ResourceType), requested.ResourceName)
		result.ErrorCode, result.ErrorMessage = errcode.Of(err), errcode.Message(err)
		for _, e := range entries {
			if len(requested.ConfigNames) == 0 || slices.Contains(requested.ConfigNames, e.Name) {
				result.Configs = append(result.Configs, describedConfig(e, req))
			}
		}
		resp.Resources = append(resp.Resources, result)
	}
	return resp, nil
}

// describeResource lists the configs of a resource, according to this node's metadata image.
func (s *Server) describeResource(ctx context.Context, kind int8, name string) ([]config.Entry, error) {
	img, broker := s.Metadata(), s.Config()
	switch kind {
	case metadata.ResourceTopic:
		if err := topic.ValidateName(name); err != nil {
			return nil, errcode.New(kerr.InvalidTopicException, err.Error())
		}
		if img.Topic(name) == nil {
			return nil, errcode.New(kerr.UnknownTopicOrPartition, "topic "+name+" does not exist")
		}
		chosen, defaults := img.SplitTopicConfigs(name)
		return broker.TopicNamed(name, chosen).WithDefaults(defaults).Describe(), nil
	case metadata.ResourceBroker:
		if name == "" {
			return broker.DescribeDefaults(), nil
		}
		if err := s.checkOwnID(name); err != nil {
			return nil, err
		}
		return describeBroker(broker, img), nil
	case metadata.ResourceGroup:
		if name == "" {
			return nil, errcode.New(kerr.InvalidRequest, "the group ID is empty")
		}
		return broker.DescribeGroup(img.Configs(metadata.ConfigResource{Type: kind, Name: name})), nil
	case metadata.ResourceClientMetrics:
		if name == "" {
			return nil, errcode.New(kerr.InvalidRequest, "the name of the client metrics subscription is empty")
		}
		return broker.DescribeClientMetrics(img.Configs(metadata.ConfigResource{Type: kind, Name: name})), nil
	case metadata.ResourceBrokerLogger:
		if err := s.checkOwnID(name); err != nil {
			return nil, err
		}
		return s.describeLoggers(ctx), nil
	}
	return nil, errcode.New(kerr.InvalidRequest, "unknown resource type "+strconv.Itoa(int(kind)))
}

// describeBroker lists the configs of this node. Unless its file sets default.replication.factor, the default is the
// factor that a new topic would get now.
func describeBroker(broker *config.Broker, img *metadata.Image) []config.Entry {
	entries := broker.Describe()
	for i := range entries {
		if e := &entries[i]; e.Name == "default.replication.factor" && e.Source == config.SourceDefault {
			e.Value = new(strconv.Itoa(int(controller.DefaultFactor(img, 0))))
			e.Synonyms = []config.Synonym{{Name: e.Name, Value: e.Value, Source: e.Source}}
		}
	}
	return entries
}

// checkOwnID returns an error unless name is the ID of this node.
func (s *Server) checkOwnID(name string) error {
	if id, err := strconv.Atoi(name); err != nil || id != int(s.NodeID) {
		return errcode.New(kerr.InvalidRequest, "the request is for broker "+strconv.Quote(name)+" but was sent to broker "+strconv.Itoa(int(s.NodeID)))
	}
	return nil
}

func describedConfig(e config.Entry, req *kmsg.DescribeConfigsRequest) kmsg.DescribeConfigsResponseResourceConfig {
	c := kmsg.NewDescribeConfigsResponseResourceConfig()
	c.Name, c.Value = e.Name, sendable(e.Value)
	c.Source, c.IsDefault = kmsg.ConfigSource(e.Source), e.Source == config.SourceDefault
	c.ReadOnly, c.IsSensitive = e.ReadOnly, e.Sensitive || c.Value != e.Value // a client must not take a hidden value for none
	c.ConfigType = kmsg.ConfigType(e.Type)
	if req.IncludeDocumentation && e.Doc != "" {
		c.Documentation = &e.Doc
	}
	if !req.IncludeSynonyms {
		return c
	}
	for _, from := range e.Synonyms {
		synonym := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
		synonym.Name, synonym.Value, synonym.Source = from.Name, sendable(from.Value), kmsg.ConfigSource(from.Source)
		c.ConfigSynonyms = append(c.ConfigSynonyms, synonym)
	}
	return c
}

// sendable hides a value that is too long for a response, so that the other configs can still be read. Earlier releases could store
// such a list of throttled replicas.
func sendable(value *string) *string {
	if value != nil && len(*value) > math.MaxInt16 {
		return nil
	}
	return value
}
