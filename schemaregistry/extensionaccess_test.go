package schemaregistry_test

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/api/apitest"
	"github.com/gregor-kafka/gregor/internal/extension"
)

// An extensionRow is one use of a tagged field, or of a private API if the tag is 0.
type extensionRow struct {
	key       kmsg.Key
	tag       uint32
	value     string
	permitted string
}

func extensionRows() []extensionRow {
	const deleted = `{"topic":"orders.deleted","action":`
	rows := []extensionRow{
		{kmsg.ApiVersions, extension.HistorySummaryTag, "", everyone},
		{kmsg.AlterPartitionAssignments, extension.SelfRepairTag, "resume", operators},
		{kmsg.AlterPartitionAssignments, extension.DrainTag, `{"brokers":[1]}`, operators},
		{kmsg.IncrementalAlterConfigs, extension.TemporaryTag, "", topicOwners},
		{kmsg.AlterUserSCRAMCredentials, extension.EndSessionsTag, "", operators},
		{kmsg.DescribeUserSCRAMCredentials, extension.ComparePasswordTag, "", operators}, // for the user of the previous row
		{kmsg.DescribeUserSCRAMCredentials, extension.GuardsTag, "", clusterViewers},
		{kmsg.AlterUserSCRAMCredentials, extension.AppliedTag, "{}", operators},
		{kmsg.AlterReplicaLogDirs, extension.SetAsideTag, "/none", operators},
		{kmsg.DescribeCluster, extension.HealthTag, "in-sync", everyone},
		{kmsg.DescribeCluster, extension.GroupViewTag, "orders", onlyRoot},
		{kmsg.DescribeCluster, extension.ExplainTopicTag, "orders", onlyRoot},
		{kmsg.DescribeCluster, extension.ExplainGroupTag, "orders", topicViewers},
		{kmsg.DescribeCluster, extension.TimeSeriesTag, "", clusterViewers},
		{kmsg.DescribeCluster, extension.RegistryTag, `{"method":"GET","target":"/subjects/orders-value/versions"}`, topicViewers},
		{kmsg.DescribeCluster, extension.RegistryTag, `{"method":"GET","target":"/subjects","principal":"User:root"}`, onlyRoot},
		{kmsg.DescribeCluster, extension.ReadableSubjectsTag, `["` + hidden + `-a.Event","` + hidden + `-a-b"]`, everyone},
		{kmsg.DescribeCluster, extension.SyncTimesTag, "", onlyRoot},
		{kmsg.DescribeCluster, extension.ShareRepairsTag, "", everyone},
		{kmsg.DescribeCluster, extension.TierRebuildTag, `{"dryRun":true}`, operators},
		{kmsg.DescribeCluster, extension.DiagnosticsTag, `{"item":"health"}`, operators},
		{kmsg.DescribeCluster, extension.MirrorTag, `{"action":"list"}`, clusterViewers},
		{kmsg.DescribeCluster, extension.MirrorTag, `{"action":"pause","name":"m"}`, operators},
		{kmsg.DescribeCluster, extension.MirrorTag, `{"action":"list","local":{}}`, onlyRoot},
		{kmsg.DescribeCluster, extension.MirrorTag, `{"action":"create","name":"m","restored":[{"name":"orders"}]}`, onlyRoot},
		{kmsg.DescribeCluster, extension.MirrorTag, `{"action":"append","name":"m","batches":{"topic":"orders"}}`, onlyRoot},
		{kmsg.DescribeCluster, extension.UndeleteTag, `{"action":"list"}`, everyone},
		{kmsg.DescribeCluster, extension.UndeleteTag, deleted + `"undelete","as":"orders.new"}`, topicOwners},
		{kmsg.DescribeCluster, extension.UndeleteTag, deleted + `"undelete","as":"other"}`, onlyRoot},
		{kmsg.DescribeCluster, extension.UndeleteTag, deleted + `"purge"}`, topicOwners},
		{kmsg.DescribeCluster, extension.UndeleteTag, deleted + `"survey"}`, onlyRoot},
		{kmsg.DescribeCluster, extension.UndeleteTag, `{"action":"list-records"}`, everyone},
		{kmsg.DescribeCluster, extension.UndeleteTag, deleted + `"undelete-records"}`, topicOwners},
		{kmsg.DescribeCluster, extension.UndeleteTag, deleted + `"purge-records"}`, topicOwners},
		{kmsg.DescribeCluster, extension.UndeleteTag, deleted + `"survey-records"}`, onlyRoot},
		{kmsg.DescribeCluster, extension.UndeleteTag, deleted + `"survey-settings"}`, onlyRoot},
		{kmsg.DescribeCluster, extension.UndeleteTag, deleted + `"confirm-change"}`, onlyRoot},
		{kmsg.DescribeCluster, extension.EraseKeyTag, `{"topic":"orders"}`, topicOwners},
		{kmsg.DescribeCluster, extension.HoldsTag, `{}`, clusterViewers},
		{kmsg.DescribeCluster, extension.HoldsTag, `{"accept":["none"]}`, operators},
		{kmsg.DescribeCluster, extension.BackupReportTag, `{}`, clusterViewers},
		{kmsg.DescribeCluster, extension.ClientsTag, `{}`, clusterViewers},
		{kmsg.DescribeCluster, extension.HistoryTag, `{}`, clusterViewers},
		{kmsg.OffsetCommit, extension.ResetTag, "", topicOwners},
		{kmsg.DescribeCluster, extension.DisconnectTag, `"User:absent"`, operators},
		{kmsg.CreateTopics, extension.RequesterTag, `{"principal":"User:root"}`, topicOwners}, // it gives a client no rights
		{kmsg.DescribeProducers, extension.LogViewTag, `{}`, topicOwners},
		{kmsg.DescribeQuorum, extension.NodeProblemsTag, "", clusterViewers},
		{kmsg.DeleteRecords, extension.TopicIDTag, "another topic ID", topicOwners},
		{kmsg.Metadata, extension.HiddenTag, "partitions", everyone},
		{kmsg.ListGroups, extension.HiddenTag, "", everyone},
		{kmsg.ListOffsets, extension.ServiceTag, "", topicViewers},
		{kmsg.ReadShareGroupState, extension.ShareLogEpochTag, "", onlyRoot},
		{kmsg.WriteShareGroupState, extension.ShareLogEpochTag, "", onlyRoot},
		{kmsg.WriteTxnMarkers, extension.InquiryTag, `{}`, operators},
		{extension.ClusterKey, 0, "", everyone},
		{extension.IdentityKey, 0, "", everyone},
		{extension.HelloKey, 0, string(make([]byte, 58)), onlyRoot}, // a quorum.Hello from another cluster
		{extension.RecoverKey, 0, `{}`, operators},
		{extension.RecoverNodeKey, 0, `{}`, onlyRoot},
	}
	add := func(key kmsg.Key, permitted string, tags ...uint32) {
		for _, tag := range tags {
			rows = append(rows, extensionRow{key, tag, "", permitted})
		}
	}
	add(kmsg.AssignReplicasToDirs, onlyRoot, extension.SelfRepairTag, extension.LogPositionsTag, extension.RegistryProgressTag,
		extension.WithdrawalTag, extension.MirrorChangeTag, extension.UndeleteChangeTag, extension.EndThrottlesTag,
		extension.BackupReportTag, extension.HistoryTag)
	add(kmsg.BrokerHeartbeat, onlyRoot, extension.UnwritableTag, extension.ContactsTag, extension.SuspectsTag, extension.RollbackTag,
		extension.StalledDirsTag, extension.FrozenRolesTag, extension.ClocksTag, extension.HeapLimitTag)
	add(kmsg.DescribeLogDirs, clusterViewers, extension.ProblemsTag, extension.SetAsideTag)
	add(kmsg.Fetch, topicOwners, extension.CorruptEndTag, extension.BrokerReadTag, extension.KeepsCopyTag)
	add(kmsg.ListOffsets, topicViewers, extension.KeepsCopyTag)
	add(kmsg.Fetch, onlyRoot, extension.AncestryTag, extension.FollowerFullTag)
	add(kmsg.ListPartitionReassignments, clusterViewers, extension.SelfRepairTag, extension.ElectionStatusTag, extension.DrainTag)
	return rows
}

func (r extensionRow) forController() bool {
	return r.tag == 0 || r.key == kmsg.AssignReplicasToDirs || r.key == kmsg.BrokerHeartbeat || r.key == kmsg.Fetch && r.tag == extension.AncestryTag
}

// request returns a request in the first version that has tags and a top-level error, with the row's tag at every level.
func (r extensionRow) request() kmsg.Request {
	req := r.key.Request()
	for req.SetVersion(0); !req.IsFlexible() || r.key == kmsg.DescribeLogDirs && req.GetVersion() < 3; {
		req.SetVersion(req.GetVersion() + 1)
	}
	if r.key == kmsg.Fetch && r.forController() {
		req.SetVersion(13) // controllers need topic IDs
	}
	variants := apitest.Requests(r.key, req.GetVersion(), apitest.Subject{Name: "orders"})
	req = variants[0]
	if r.key == kmsg.Metadata || r.key == kmsg.Fetch && r.permitted == onlyRoot { // for all topics, or from a replica
		req = variants[1]
	}
	if assignment, ok := req.(*kmsg.AssignReplicasToDirsRequest); ok && r.tag != extension.WithdrawalTag {
		assignment.Directories = nil
	}
	switch req := req.(type) {
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		req.Deletions = nil
		req.Upsertions = []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{Name: "u", Mechanism: 1, Iterations: 4096, SaltedPassword: make([]byte, 32)}}
	case *kmsg.DescribeUserSCRAMCredentialsRequest:
		req.Users = []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: "u"}}
	}
	r.setTag(reflect.ValueOf(req).Elem())
	return req
}

func (r extensionRow) setTag(message reflect.Value) {
	message.FieldByName("UnknownTags").Addr().Interface().(*kmsg.Tags).Set(r.tag, []byte(r.value))
	for _, name := range []string{"Directories", "Resources", "Topics", "Partitions", "Upsertions", "Users"} {
		if list := message.FieldByName(name); list.IsValid() && list.Len() > 0 && list.Index(0).Kind() == reflect.Struct {
			r.setTag(list.Index(0))
		}
	}
}

// exchange sends a frame, and returns the next one, or nil if the node closes the connection.
func (n *node) exchange(conn net.Conn, frame []byte) []byte {
	n.check(errorOf(conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...))))
	var size uint32
	if binary.Read(conn, binary.BigEndian, &size) != nil {
		return nil
	}
	response := make([]byte, size)
	n.check(errorOf(io.ReadFull(conn, response)))
	return response
}

func frameOf(req kmsg.Request) []byte {
	return new(kmsg.RequestFormatter).AppendRequest(nil, req, 0)[4:]
}

// sendAs sends a frame on a new connection of a role.
func (n *node) sendAs(role string, toController bool, frame []byte) []byte {
	port := 9092
	if toController {
		port++
	}
	if role != "anonymous" {
		port += 2
	}
	conn, err := n.cluster.Dial(n.Context(), "tcp", fmt.Sprint("n1:", port))
	n.check(err)
	defer conn.Close()
	if role != "anonymous" {
		n.exchange(conn, frameOf(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"}))
		n.exchange(conn, frameOf(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00" + role + "\x00pw-" + role)}))
	}
	return n.exchange(conn, frame)
}

var denial = regexp.MustCompile(`ErrorCode=(29|30|31)\b|AUTHORIZATION_FAILED|"status":403|you need Write`)

// requestAs sends a request of a flexible version. It returns the response's error codes, followed by its bytes.
func (n *node) requestAs(role string, toController bool, req kmsg.Request) (allowed bool, response string) {
	frame, resp, header := n.sendAs(role, toController, frameOf(req)), req.ResponseKind(), 5
	if req.Key() == kmsg.ApiVersions.Int16() {
		header = 4
	}
	if len(frame) < header || resp.ReadFrom(frame[header:]) != nil {
		n.Errorf("%T as %s: the response is %q", req, role, frame)
	}
	response = apitest.Outline(resp) + " " + string(frame)
	return !denial.MatchString(response), response
}

func TestEveryExtensionObeysACLs(t *testing.T) {
	withRoles(t, func(n *node) {
		var declared, tested []string
		for _, row := range extensionRows() {
			name := fmt.Sprint("API key ", int(row.key))
			if row.tag != 0 {
				kafkaNames := strings.NewReplacer("PartitionAssignments", "PartitionReassignments", "SCRAM", "Scram")
				name = fmt.Sprint(kafkaNames.Replace(row.key.Name()), " tag ", row.tag)
			}
			tested = append(tested, name)
			n.checkRoles(fmt.Sprintf("%s %.70q", name, row.value), row.permitted, func(role string) (bool, string) {
				if row.key == kmsg.ListGroups && slices.Contains(strings.Fields(clusterViewers), role) {
					allowed, response := n.requestAs(role, false, row.request())
					n.wantText(response, hidden) // as in Kafka, Describe on the cluster lists all groups
					return allowed, ""
				}
				if row.tag == extension.ComparePasswordTag { // without the permission, the tag is ignored
					_, response := n.requestAs(role, false, row.request())
					return strings.Contains(response, `"salt"`), response
				}
				if row.tag != 0 {
					return n.requestAs(role, row.forController(), row.request())
				}
				header := append(binary.BigEndian.AppendUint16(nil, uint16(row.key)), make([]byte, 8)...) // version, correlation ID and client ID
				response := n.sendAs(role, row.forController(), append(header, row.value...))
				return response != nil && !denial.Match(response), string(response)
			})
		}
		for _, e := range extension.All() {
			if e.Kind == extension.TaggedField {
				declared = append(declared, fmt.Sprint(e.In, " tag ", e.Number))
			} else if e.Kind == extension.PrivateAPI {
				declared = append(declared, fmt.Sprint("API key ", e.Number))
			}
		}
		n.checkComplete(declared, tested)
	})
}

func TestDeadLetterTopicNeedsWrite(t *testing.T) {
	withRoles(t, func(n *node) {
		f := func(topic, permitted string) {
			n.Helper()
			req := &kmsg.AlterConfigsRequest{Version: 2, Resources: []kmsg.AlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "orders",
				Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "errors.deadletterqueue.topic.name", Value: &topic}},
			}}}
			n.checkRoles(topic, permitted, func(role string) (bool, string) { return n.requestAs(role, false, req) })
		}
		f("orders.dlq", topicOwners)
		f("dlq.other", onlyRoot)
		f("dlq.other", topicOwners) // the group has it now
		f("", topicOwners)
	})
}

func TestExplanationHidesTopicsOfTopology(t *testing.T) {
	withRoles(t, func(n *node) {
		n.requestAs("root", false, &kmsg.StreamsGroupHeartbeatRequest{
			Group: "orders.app", MemberID: "m", RebalanceTimeoutMillis: 60_000, ProcessID: new("p"),
			ActiveTasks: []kmsg.TaskIDs{}, StandbyTasks: []kmsg.TaskIDs{}, WarmupTasks: []kmsg.TaskIDs{},
			Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
				{SubtopologyID: "0", SourceTopics: []string{hidden + ".missing"}},
			}},
		})
		req := extensionRow{key: kmsg.DescribeCluster, tag: extension.ExplainGroupTag, value: "orders.app"}.request()
		n.checkRoles("explain", topicViewers, func(role string) (bool, string) { return n.requestAs(role, false, req) })
		_, response := n.requestAs("root", false, req)
		n.wantText(response, "the topics of its topology: ", hidden)
	})
}
