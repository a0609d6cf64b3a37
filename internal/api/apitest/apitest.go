// Package apitest supports authorization tests. It builds requests of any API for given resources, and summarizes what
// a response reveals.
package apitest

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A Subject is a name that is used as a topic, a group, a transactional ID and a user.
type Subject struct {
	Name    string
	TopicID [16]byte
	HMAC    []byte // the HMAC of one of the user's delegation tokens
}

// Requests returns one request for each way in which an API can name resources. The requests have one item in each
// list, do not wait, and change little state.
func Requests(key kmsg.Key, version int16, of Subject) []kmsg.Request {
	values := map[string]any{
		"Topic": of.Name, "TopicNames": of.Name, "SubscribedTopicNames": of.Name, "TopicID": of.TopicID, "Group": of.Name, "Groups": of.Name, "ResourceName": of.Name,
		"TransactionalID": of.Name, "TransactionalIDs": of.Name, "TransactionID": of.Name, "CoordinatorKey": of.Name, "CoordinatorKeys": of.Name,
		"MemberID": "m", "Generation": 7, "ProtocolType": "consumer", "Protocol": "range", "SessionTimeoutMillis": 30_000, "TransactionTimeoutMillis": 900_000,
		"ValidateOnly": true, "IncludeAuthorizedOperations": true, "IncludeTopicAuthorizedOperations": true, "IncludeClusterAuthorizedOperations": true,
		"NumPartitions": 1, "ReplicationFactor": 1, "Count": 2, "Acks": 1, "Records": batch(false), "PartitionMaxBytes": 1, "Timestamp": -1, "ProducerID": 1 << 40,
		"BrokerID": 77, "ControllerID": 77, "ClientSoftwareName": "t", "ClientSoftwareVersion": "1", "Dir": "/none", "Feature": "none", "MaxVersionLevel": 1,
		"ResourceType": 2, "Principal": "User:none", "Host": "*", "Operation": 3, "PermissionType": 3, "Name": "none", "EntityType": "user",
		"MatchType": 2, "ResourceTypes": 4, "PrincipalType": "User", "PrincipalName": of.Name, "HMAC": of.HMAC,
		"GroupID": of.Name + "-shares", "GroupIDs": of.Name + "-shares",
	}
	for _, empty := range []string{
		"Configs", "ConfigNames", "ReplicaAssignment", "Assignment", "ForgottenTopics", "StatesFilter", "TypesFilter", "StateFilters", "ProducerIDFilters",
		"Replicas", "StateBatches",
	} {
		values[empty] = nil
	}
	var list []kmsg.Request
	for _, variant := range variants(key, version, of) {
		req, own := key.Request(), maps.Clone(values)
		maps.Copy(own, variant)
		fill(reflect.ValueOf(req).Elem(), "", own)
		req.SetVersion(version)
		list = append(list, req)
	}
	return list
}

// variants returns the field values that differ from the usual ones, for each request of an API. A nil value leaves a
// field at its default.
func variants(key kmsg.Key, version int16, of Subject) []map[string]any {
	type all = []map[string]any
	since := func(first int16, list all) all { // drops the last variant before version first
		if version < first {
			return list[:len(list)-1]
		}
		return list
	}
	switch key {
	case kmsg.Produce:
		return since(3, all{{"TransactionID": nil}, {"Records": batch(true)}})
	case kmsg.Fetch:
		return all{{}, {"ReplicaID": 77, "ID": 77}}
	case kmsg.Metadata:
		return since(12, all{{"TopicID": nil, "Topic": of.Name + "-new", "AllowAutoTopicCreation": true}, {"Topics": nil}, {"TopicID": nil}, {"Topic": nil}})
	case kmsg.DeleteTopics:
		return since(6, all{{"TopicID": nil}, {"Topic": nil}})
	case kmsg.OffsetFetch:
		return since(2, all{{"MemberID": nil}, {"MemberID": nil, "Topics": nil}})
	case kmsg.DescribeTopicPartitions:
		return all{{}, {"Topics": nil}}
	case kmsg.FindCoordinator:
		shareKey := map[string]any{"CoordinatorType": 2, "CoordinatorKeys": of.Name + ":AAAAAAAAAAAAAAAAAAAAAQ:0"}
		return since(1, since(6, all{{}, {"CoordinatorType": 1}, shareKey}))
	case kmsg.InitProducerID:
		return all{{"ProducerID": -1}, {"ProducerID": -1, "TransactionalID": nil}}
	case kmsg.DescribeConfigs, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs:
		return all{{}, {"ResourceType": 32}, {"ResourceType": 4, "ResourceName": ""}}
	case kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat:
		return all{{"MemberEpoch": 7}}
	case kmsg.ConsumerGroupDescribe:
		return all{{"Groups": of.Name + "-consumers"}}
	case kmsg.ShareFetch: // opens a session, and reads a partition that no broker leads
		return all{{"GroupID": of.Name, "AcknowledgementBatches": nil, "ForgottenTopicsData": nil, "MaxRecords": 1, "Partition": 99}}
	case kmsg.ShareAcknowledge: // closes that session
		return all{{"GroupID": of.Name, "ShareSessionEpoch": -1, "Partition": 99}}
	case kmsg.DescribeShareGroupOffsets:
		return all{{}, {"Topics": nil}}
	case kmsg.InitializeShareGroupState, kmsg.ReadShareGroupState, kmsg.WriteShareGroupState, kmsg.DeleteShareGroupState, kmsg.ReadShareGroupStateSummary:
		return all{{"GroupID": of.Name + "-state"}}
	case kmsg.StreamsGroupHeartbeat:
		return all{{"Group": of.Name + "-streams", "MemberEpoch": 1000}, {
			"Group": of.Name + "-streams", "MemberEpoch": 1000, "Topology": true, "SourceTopics": of.Name, "RepartitionSinkTopics": of.Name,
			"SourceTopicRegex": nil, "CopartitionGroups": nil,
		}}
	case kmsg.StreamsGroupDescribe:
		return all{{"Groups": of.Name + "-streams"}}
	case kmsg.CreateDelegationToken:
		return since(3, all{{}, {"OwnerPrincipalType": "User", "OwnerPrincipalName": of.Name}})
	case kmsg.DescribeDelegationToken:
		return all{{}, {"Owners": nil}}
	case kmsg.AlterClientQuotas:
		return all{{"Type": "user", "Key": "producer_byte_rate", "Value": 1}}
	case kmsg.AlterUserSCRAMCredentials:
		return all{{"Mechanism": 1, "Upsertions": nil}, {"Mechanism": 1, "Deletions": nil, "Name": "any", "Iterations": 4096, "Salt": "salt", "SaltedPassword": make([]byte, 32)}}
	case kmsg.DescribeQuorum:
		return all{{"Topic": "__cluster_metadata"}}
	}
	return all{{}}
}

func batch(transactional bool) []byte {
	o := record.BuilderOptions{Transactional: transactional}
	if transactional {
		o.Producer = &record.Producer{ID: 1 << 40}
	}
	b := record.NewBuilder(o)
	if err := b.Append(record.Record{Timestamp: time.Now().UnixMilli()}); err != nil {
		panic("BUG: " + err.Error())
	}
	return b.Build()
}

func fill(v reflect.Value, name string, values map[string]any) {
	value, given := values[name]
	switch t := v.Type(); {
	case given && value == nil, name == "UnknownTags":
	case t.Kind() == reflect.Struct:
		v.Addr().Interface().(interface{ Default() }).Default()
		for f, field := range v.Fields() {
			fill(field, f.Name, values)
		}
	case t.Kind() == reflect.Slice && t.Elem().Kind() != reflect.Uint8:
		v.Set(reflect.MakeSlice(t, 1, 1))
		fill(v.Index(0), name, values)
	case given && t.Kind() == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		fill(v.Elem(), name, values)
	case given && reflect.TypeOf(value).ConvertibleTo(t):
		v.Set(reflect.ValueOf(value).Convert(t))
	}
}

// Outline summarizes a response level by level: its error codes, the names that it reveals, whether it reveals topic
// IDs, and its authorized operations.
func Outline(resp kmsg.Response) string { return outline(reflect.ValueOf(resp).Elem()) }

func outline(v reflect.Value) string {
	var parts []string
	for f, field := range v.Fields() {
		field = reflect.Indirect(field)
		switch {
		case !field.IsValid() || field.IsZero():
		case strings.HasSuffix(f.Name, "ErrorCode"), strings.HasSuffix(f.Name, "AuthorizedOperations") && field.Int() > 0,
			slices.Contains([]string{"Topic", "Group", "TransactionalID", "ResourceName", "User"}, f.Name):
			parts = append(parts, fmt.Sprint(f.Name, "=", field))
		case f.Name == "TopicID":
			parts = append(parts, "id")
		case field.Kind() == reflect.Slice && field.Type().Elem().Kind() == reflect.Struct && field.Len() > 0:
			var items []string
			for _, item := range field.Seq2() {
				items = append(items, outline(item))
			}
			slices.Sort(items)
			parts = append(parts, f.Name+"["+strings.Join(slices.Compact(items), "; ")+"]")
		}
	}
	return strings.Join(parts, " ")
}
