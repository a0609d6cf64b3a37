// Package replicas holds the tools that show and change where replicas are, which of them leads and where their logs
// start: kafka-log-dirs, kafka-leader-election, kafka-reassign-partitions and kafka-delete-records.
package replicas

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

const (
	serversHelp = "The brokers to connect to."
	configHelp  = "Client properties, such as the TLS and SASL settings."

	commandFailed   = "org.apache.kafka.tools.AdminCommandFailedException"
	operationFailed = "org.apache.kafka.tools.AdminOperationException"
)

// A session is the state of one invocation.
type session struct {
	env    *tool.Env
	client *tool.Client
}

// LogDirs runs kafka-log-dirs.
func LogDirs(ctx context.Context, env *tool.Env, args []string) int {
	p := jopt.New("This tool helps to query log directory usage on the specified brokers.")
	servers := p.String("bootstrap-server", "host:port,...", serversHelp+" Required.")
	configFile := p.String("command-config", "file", configHelp)
	describe := p.Flag("describe", "Print the log directories and the sizes of their replicas, as JSON. Required.")
	topics := p.String("topic-list", "topic,...", "Show only these topics.")
	brokers := p.String("broker-list", "id,...", "Show only these brokers.")
	if err := p.Parse(args); err != nil {
		return env.Failed(err)
	}
	if code, done := p.HelpOrVersion(env); done {
		return code
	}
	if err := jopt.Require(servers, describe); err != nil {
		return p.Usage(env, err.Error())
	}
	p.WarnUnused(env)
	client, err := tool.Connect(ctx, env, tool.Target{Servers: servers.Value(), ConfigFile: configFile.Value()})
	if err != nil {
		return env.Failed(err)
	}
	defer client.Close()
	items := func(o *jopt.Option) []string {
		return slices.DeleteFunc(tool.Split(o.Value(), ","), func(item string) bool { return item == "" })
	}
	return env.Exit(session{env, client}.printLogDirs(ctx, items(brokers), items(topics)))
}

func parseIDs(texts []string) (ids []int32, _ error) {
	for _, text := range texts {
		id, err := tool.ParseInt(text)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// idSet returns the distinct IDs in the order of a Java HashSet.
func idSet(ids []int32) []int32 {
	return tool.HashOrder(slices.Compact(slices.Sorted(slices.Values(ids))), tool.IntHash)
}

// without returns the IDs that are not among the others.
func without(ids, others []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return slices.Contains(others, id) })
}

func (s session) brokerIDs(ctx context.Context) ([]int32, error) {
	cluster, err := s.client.Cluster(ctx, false)
	if err != nil {
		return nil, tool.Execution(err)
	}
	return idSet(tool.NodeIDs(cluster)), nil
}

// The output of kafka-log-dirs. The fields are in Kafka's order.
type (
	brokerJSON struct {
		Broker  int32     `json:"broker"`
		LogDirs []dirJSON `json:"logDirs"`
	}
	dirJSON struct {
		Partitions []replicaJSON `json:"partitions"`
		Error      *string       `json:"error"`
		LogDir     string        `json:"logDir"`
	}
	replicaJSON struct {
		Partition string `json:"partition"`
		Size      int64  `json:"size"`
		OffsetLag int64  `json:"offsetLag"`
		IsFuture  bool   `json:"isFuture"`
		hash      int32
	}
)

func (s session) printLogDirs(ctx context.Context, brokerList, topics []string) error {
	ids, err := parseIDs(brokerList)
	if err != nil {
		return err
	}
	all, err := s.brokerIDs(ctx)
	if err != nil {
		return err
	}
	if ids = idSet(ids); len(ids) == 0 {
		ids = all
	}
	if unknown := without(ids, all); len(unknown) > 0 {
		return tool.Tersef("ERROR: The given brokers do not exist from --broker-list: %s. Current existent brokers: %s", tool.Join(unknown, ","), tool.Join(all, ","))
	}
	s.env.Println("Querying brokers for log directories information")
	wanted := map[int32][]tool.Partition{}
	for _, id := range ids {
		wanted[id] = nil
	}
	dirs, err := s.logDirs(ctx, "describeLogDirs", wanted)
	if err != nil {
		return err
	}
	s.env.Println("Received log directory information from brokers " + tool.Join(ids, ","))
	brokers := []brokerJSON{}
	for _, id := range tool.HashOrderSized(ids, tool.IntHash, len(ids)) {
		b := brokerJSON{id, []dirJSON{}}
		for _, dir := range dirs[id] {
			b.LogDirs = append(b.LogDirs, describeDir(dir, topics))
		}
		b.LogDirs = tool.HashOrderSized(b.LogDirs, func(d dirJSON) int32 { return tool.StringHash(d.LogDir) }, len(b.LogDirs))
		brokers = append(brokers, b)
	}
	s.env.Println(`{"brokers":` + encode(brokers) + `,"version":1}`)
	return nil
}

func describeDir(dir kmsg.DescribeLogDirsResponseDir, topics []string) dirJSON {
	d := dirJSON{LogDir: dir.Dir}
	if err := tool.ErrorForCode(dir.ErrorCode, nil); err != nil {
		d.Error = &tool.AsException(err).Class
	}
	for _, t := range dir.Topics {
		for _, r := range t.Partitions {
			p := tool.Partition{Topic: t.Topic, Number: r.Partition}
			if len(topics) == 0 || slices.Contains(topics, t.Topic) {
				d.Partitions = append(d.Partitions, replicaJSON{p.String(), r.Size, r.OffsetLag, r.IsFuture, p.Hash()})
			}
		}
	}
	d.Partitions = tool.HashOrder(d.Partitions, func(r replicaJSON) int32 { return r.hash })
	return d
}

// logDirs requests the log directories of brokers concurrently, each with the given partitions, or with all for nil.
func (s session) logDirs(ctx context.Context, call string, wanted map[int32][]tool.Partition) (map[int32][]kmsg.DescribeLogDirsResponseDir, error) {
	ids := slices.Sorted(maps.Keys(wanted))
	responses, errs := make([]*kmsg.DescribeLogDirsResponse, len(ids)), make([]error, len(ids))
	var requests sync.WaitGroup
	for i, id := range ids {
		req := kmsg.NewPtrDescribeLogDirsRequest()
		for name, numbers := range tool.ByTopic(wanted[id]) {
			req.Topics = append(req.Topics, kmsg.DescribeLogDirsRequestTopic{Topic: name, Partitions: numbers})
		}
		requests.Go(func() { responses[i], errs[i] = req.RequestWith(ctx, s.client.Call(call).To(id)) })
	}
	requests.Wait()
	if err := cmp.Or(errs...); err != nil {
		return nil, tool.Execution(err)
	}
	dirs := map[int32][]kmsg.DescribeLogDirsResponseDir{}
	for i, resp := range responses {
		dirs[ids[i]] = resp.Dirs
		if len(resp.Dirs) == 0 { // before version 3, that is the only sign of a missing right
			return nil, tool.Execution(tool.ErrorForCode(cmp.Or(resp.ErrorCode, kerr.ClusterAuthorizationFailed.Code), nil))
		}
	}
	return dirs, nil
}
