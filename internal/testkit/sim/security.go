package sim

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// In a secured cluster the nodes authenticate to each other. The clients are anonymous, and may use everything but forbiddenTopic.
const (
	forbiddenTopic = "forbidden"
	nodesListener  = "NODES"

	plainModule = "org.apache.kafka.common.security.plain.PlainLoginModule required "
)

// securitySettings allow everything while there are no ACLs. That lets the first client create them, and it exposes a node that
// serves clients before it has loaded them.
var securitySettings = append([]string{
	"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,NODES:SASL_PLAINTEXT,C:SASL_PLAINTEXT", "inter.broker.listener.name=" + nodesListener,
	"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN", "sasl.mechanism.controller.protocol=PLAIN",
	"listener.name.nodes.plain.sasl.jaas.config=" + plainModule + `username="broker" password="b" user_broker="b";`,
	"listener.name.c.plain.sasl.jaas.config=" + plainModule + `username="controller" password="c" user_controller="c";`,
}, authorizerSettings...)

// authorizerSettings are also those of a node with a copy of a secured cluster, which enforces the ACLs that come with the copy.
var authorizerSettings = []string{
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:controller", "allow.everyone.if.no.acl.found=true",
}

// aclRequest covers all resources with ACLs. The brokers get only the permissions that docs/security.md lists for them.
func aclRequest() *kmsg.CreateACLsRequest {
	req := kmsg.NewPtrCreateACLsRequest()
	add := func(permission kmsg.ACLPermissionType, user string, kind kmsg.ACLResourceType, name string, operations ...kmsg.ACLOperation) {
		for _, operation := range operations {
			req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
				ResourceType: kind, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
				Principal: "User:" + user, Host: "*", Operation: operation, PermissionType: permission,
			})
		}
	}
	const allow, cluster = kmsg.ACLPermissionTypeAllow, "kafka-cluster"
	add(allow, "broker", kmsg.ACLResourceTypeCluster, cluster, kmsg.ACLOperationClusterAction, kmsg.ACLOperationCreate, kmsg.ACLOperationAlter)
	add(allow, "broker", kmsg.ACLResourceTypeTopic, topic.RemoteLogMetadata, kmsg.ACLOperationRead, kmsg.ACLOperationWrite)
	add(allow, "broker", kmsg.ACLResourceTypeTopic, topic.Schemas, kmsg.ACLOperationRead)
	add(allow, "broker", kmsg.ACLResourceTypeGroup, "schema-registry", kmsg.ACLOperationDescribe)
	add(allow, "broker", kmsg.ACLResourceTypeTopic, deadLetterTopic, kmsg.ACLOperationWrite)
	add(allow, "ANONYMOUS", kmsg.ACLResourceTypeCluster, cluster, kmsg.ACLOperationAlter, kmsg.ACLOperationAlterConfigs, kmsg.ACLOperationCreate)
	add(allow, "ANONYMOUS", kmsg.ACLResourceTypeCluster, cluster, kmsg.ACLOperationClusterAction) // for client.lookUp
	for _, kind := range []kmsg.ACLResourceType{kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup, kmsg.ACLResourceTypeTransactionalId} {
		add(allow, "ANONYMOUS", kind, "*", kmsg.ACLOperationAll)
	}
	add(kmsg.ACLPermissionTypeDeny, "ANONYMOUS", kmsg.ACLResourceTypeTopic, forbiddenTopic, kmsg.ACLOperationAll)
	return req
}

// secure creates forbiddenTopic and the ACLs, if the plan has security.
func (s *simulation) secure(at *node) bool {
	create := createRequest(kmsg.CreateTopicsRequestTopic{Topic: forbiddenTopic, NumPartitions: 1, ReplicationFactor: replicationFactor})
	return !s.plan.features.secured || s.operate("creating a topic", at, create) && s.operate("creating the ACLs", at, aclRequest())
}

// requestForbidden reads and writes forbiddenTopic on every node in turn. A node that responds must deny that.
func (c *client) requestForbidden(ctx context.Context) {
	check := func(key kmsg.Key, code int16) {
		if code != kerr.TopicAuthorizationFailed.Code {
			c.checker.violate("node %d responds to a forbidden %s request with %v", c.at+1, key.Name(), kerr.ErrorForCode(code))
		}
	}
	for ; ctx.Err() == nil; c.nextNode() {
		time.Sleep(upTo(c.rng, produceInterval/2))
		if resp, err := c.nodes[c.at].Request(ctx, fetchRequest(forbiddenTopic, 0, 0, 1), 12); err == nil {
			check(kmsg.Fetch, fetchCode(resp.(*kmsg.FetchResponse)))
		}
		if resp, err := c.nodes[c.at].Request(ctx, produceRequest(forbiddenTopic, 0, record.BuilderOptions{}, nil, nil), 9); err == nil {
			check(kmsg.Produce, produceCode(resp.(*kmsg.ProduceResponse)))
		}
	}
}
