package web

import (
	"cmp"
	"net"
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// These families have the names, labels and meanings of kafka_exporter, which reports a whole cluster from one process.
// Here each series comes from one broker, so that sums over all brokers equal the exporter's values.
const (
	fromReporter = " Reported by the unfenced broker with the lowest ID."
	fromLeader   = " Reported by the partition's leader."
	fromEither   = " Reported by the partition's leader, or by the unfenced broker with the lowest ID if there is none."
)

var (
	exporterBrokers    = gauge("kafka_brokers", "Unfenced brokers."+fromReporter)
	exporterBrokerInfo = gauge("kafka_broker_info",
		"1 for each unfenced broker, with the advertised address of its first listener."+fromReporter, "id", "address")
	exporterPartitions = gauge("kafka_topic_partitions", "Partitions of a topic."+fromReporter, "topic")

	exporterEnd       = partitionGauge("current_offset", "High watermark of a partition."+fromLeader)
	exporterStart     = partitionGauge("oldest_offset", "Log start offset of a partition."+fromLeader)
	exporterLeader    = partitionGauge("leader", "ID of the leader of a partition."+fromLeader)
	exporterReplicas  = partitionGauge("replicas", "Number of replicas of a partition."+fromEither)
	exporterISR       = partitionGauge("in_sync_replica", "ISR size of a partition."+fromEither)
	exporterPreferred = partitionGauge("leader_is_preferred", "1 if the preferred replica leads a partition, otherwise 0."+fromEither)
	exporterUnder     = partitionGauge("under_replicated_partition", "1 if the ISR of a partition is smaller than its replication factor, otherwise 0."+fromEither)
)

func partitionGauge(name, help string) *metrics.Family {
	return gauge("kafka_topic_partition_"+name, help, "topic", "partition")
}

// A ClusterView is a broker's knowledge of the cluster, from which it computes kafka_exporter's metrics.
type ClusterView struct {
	NodeID   int32
	Metadata func() *metadata.Image
	Replicas *replica.Manager
	Limits   SeriesLimits
	Current  MetadataCurrent
}

// offsets returns the log start offset and high watermark of a partition that this broker leads, or noSample for both.
// hosted may be nil.
func offsets(hosted *replica.Topic, index int32, p *metadata.Partition) (start, end int64) {
	if hosted != nil {
		if partition := hosted.Partition(index); partition != nil {
			if start, end, err := partition.ConsumerRange(p.LeaderEpoch); err == nil {
				return start, end
			}
		}
	}
	return noSample, noSample
}

// An exportedPartition is a partition whose kafka_topic_partition_* series this broker reports.
type exportedPartition struct {
	id                    topic.Partition
	start, end            int64
	leader, replicas, isr int32
	preferred             bool
	underReplicated       bool
}

func exported(t *metadata.Topic, hosted *replica.Topic, index int32) exportedPartition {
	p := t.Partitions[index]
	e := exportedPartition{
		id: topic.Partition{Topic: t.Name, Partition: index}, leader: p.Leader, replicas: int32(len(p.Replicas)), isr: int32(len(p.ISR)),
		preferred:       len(p.Replicas) > 0 && p.Leader == p.Replicas[0],
		underReplicated: topic.UnderReplicated(p.Replicas, p.AddingReplicas, p.ISR),
	}
	e.start, e.end = offsets(hosted, index, p)
	return e
}

// Exporter collects this broker's share of kafka_exporter's metrics of brokers, topics and partitions.
func Exporter(v *ClusterView) Collector {
	return func(w *metrics.Writer) {
		if !v.Current() {
			return
		}
		img := v.Metadata()
		brokers := slices.DeleteFunc(img.Brokers(), func(b *metadata.Broker) bool { return b.Fenced })
		topics := slices.SortedFunc(img.Topics(), func(a, b *metadata.Topic) int { return cmp.Compare(a.Name, b.Name) })
		reporter := len(brokers) > 0 && brokers[0].ID == v.NodeID
		if reporter {
			writeInventory(w, brokers, topics)
		}
		list := make([]exportedPartition, 0, img.NumPartitions()/max(1, len(brokers)))
		for _, t := range topics {
			hosted := v.Replicas.TopicByID(t.ID)
			for i, p := range t.Partitions {
				if p.Leader == v.NodeID || p.Leader == metadata.NoLeader && reporter {
					list = append(list, exported(t, hosted, int32(i)))
				}
			}
		}
		writeExported(w, firstPartitions(list, v.Limits))
	}
}

func writeInventory(w *metrics.Writer, brokers []*metadata.Broker, topics []*metadata.Topic) {
	w.Single(exporterBrokers, int64(len(brokers)))
	w.Begin(exporterBrokerInfo)
	for _, b := range brokers {
		address := ""
		if len(b.Endpoints) > 0 {
			address = net.JoinHostPort(b.Endpoints[0].Host, strconv.Itoa(int(b.Endpoints[0].Port)))
		}
		w.Int(1, strconv.Itoa(int(b.ID)), address)
	}
	w.Begin(exporterPartitions)
	for _, t := range topics {
		w.Int(int64(len(t.Partitions)), t.Name)
	}
}

func writeExported(w *metrics.Writer, list []exportedPartition) {
	each := eachPartition(w, list, func(p *exportedPartition) topic.Partition { return p.id })
	each(exporterEnd, func(p *exportedPartition) int64 { return p.end })
	each(exporterStart, func(p *exportedPartition) int64 { return p.start })
	each(exporterLeader, func(p *exportedPartition) int64 {
		if p.leader == metadata.NoLeader {
			return noSample
		}
		return int64(p.leader)
	})
	each(exporterReplicas, func(p *exportedPartition) int64 { return int64(p.replicas) })
	each(exporterISR, func(p *exportedPartition) int64 { return int64(p.isr) })
	each(exporterPreferred, func(p *exportedPartition) int64 { return number(p.preferred) })
	each(exporterUnder, func(p *exportedPartition) int64 { return number(p.underReplicated) })
}
