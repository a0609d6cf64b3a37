package api

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// authorizeDeadLetters checks a change that gives a group another dead letter topic. Brokers write to that topic with their own
// permissions, so the caller must be able to write to it too, or to manage ACLs.
func (s *Server) authorizeDeadLetters(r *Request, a *alteration) error {
	for _, c := range a.Changes {
		if a.Resource.Type != metadata.ResourceGroup || c.Key != "errors.deadletterqueue.topic.name" || c.Op == controller.ConfigDelete || c.Value == nil {
			continue
		}
		name := strings.TrimSpace(*c.Value)
		if name == "" || *c.Value == s.Metadata().Configs(a.Resource)[c.Key] || s.authorizeSilently(r, acl.Alter, acl.Cluster, acl.ClusterName) {
			continue
		}
		if !s.authorize(r, acl.Write, acl.Topic, name) {
			return errcode.New(kerr.TopicAuthorizationFailed, fmt.Sprintf("sending dead letters to the topic %.255q needs the Write permission on it", name))
		}
	}
	return nil
}
