package search

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sort"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A fakeBroker serves logs that a real broker would take long to produce, such as one with a gap of 10^15 offsets. It
// follows Kafka where gregor differs: it does not check CRCs, and an error response has no offsets.
type fakeBroker struct {
	mu      sync.Mutex
	logs    []*fakeLog
	fetches int
	change  func(*kmsg.FetchResponse) // optional
}

type fakeLog struct {
	span
	batches    []record.Batch
	corrupt    span  // fetches fail for these offsets
	localStart int64 // for ListOffsets
}

func (b *fakeBroker) brokers() admin.Brokers {
	return admin.Brokers{Addresses: []string{"fake:9092"}, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go b.serve(server)
		return client, nil
	}}
}

func (b *fakeBroker) serve(conn net.Conn) {
	defer conn.Close()
	for {
		var size uint32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		data := make([]byte, size)
		if _, err := io.ReadFull(conn, data); err != nil {
			return
		}
		request := kmsg.RequestForKey(int16(binary.BigEndian.Uint16(data)))
		request.SetVersion(int16(binary.BigEndian.Uint16(data[2:])))
		body, out := data[10+binary.BigEndian.Uint16(data[8:]):], append(make([]byte, 4), data[4:8]...)
		if request.IsFlexible() { // the headers have no tagged fields
			body = body[1:]
			if request.Key() != kmsg.ApiVersions.Int16() {
				out = append(out, 0)
			}
		}
		if request.ReadFrom(body) != nil {
			return
		}
		response := request.ResponseKind()
		b.respond(request, response)
		out = response.AppendTo(out)
		binary.BigEndian.PutUint32(out, uint32(len(out)-4))
		if _, err := conn.Write(out); err != nil {
			return
		}
	}
}

func (b *fakeBroker) respond(request kmsg.Request, response kmsg.Response) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch response := response.(type) {
	case *kmsg.ApiVersionsResponse:
		for key, version := range map[kmsg.Key]int16{kmsg.ApiVersions: request.GetVersion(), kmsg.Metadata: 12, kmsg.ListOffsets: 8, kmsg.Fetch: 12} {
			response.ApiKeys = append(response.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: version})
		}
	case *kmsg.MetadataResponse:
		response.Brokers = []kmsg.MetadataResponseBroker{{NodeID: 1, Host: "fake", Port: 9092}}
		for _, t := range request.(*kmsg.MetadataRequest).Topics {
			described := kmsg.MetadataResponseTopic{Topic: t.Topic, TopicID: [16]byte{1}}
			for id := range b.logs {
				described.Partitions = append(described.Partitions, kmsg.MetadataResponseTopicPartition{Partition: int32(id), Leader: 1})
			}
			response.Topics = append(response.Topics, described)
		}
	case *kmsg.ListOffsetsResponse:
		listed := kmsg.ListOffsetsResponseTopic{Topic: "t"}
		for _, p := range request.(*kmsg.ListOffsetsRequest).Topics[0].Partitions {
			log := b.logs[p.Partition]
			offset := map[int64]int64{admin.EarliestTimestamp: log.start, admin.LatestTimestamp: log.end, admin.EarliestLocalTimestamp: max(log.start, log.localStart)}[p.Timestamp]
			if p.Timestamp >= 0 {
				offset = log.offsetAt(p.Timestamp)
			}
			listed.Partitions = append(listed.Partitions, kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition, Offset: offset})
		}
		response.Topics = append(response.Topics, listed)
	case *kmsg.FetchResponse:
		response.Topics = append(response.Topics, b.fetch(request.(*kmsg.FetchRequest)))
		b.fetches++
		if b.change != nil {
			b.change(response)
		}
	}
}

func (b *fakeBroker) fetch(request *kmsg.FetchRequest) kmsg.FetchResponseTopic {
	result, total := kmsg.FetchResponseTopic{Topic: "t"}, 0
	for _, p := range request.Topics[0].Partitions {
		log, f := b.logs[p.Partition], kmsg.NewFetchResponseTopicPartition()
		f.Partition = p.Partition
		switch {
		case p.FetchOffset < log.start || p.FetchOffset > log.end:
			f.ErrorCode = kerr.OffsetOutOfRange.Code
		case p.FetchOffset >= log.corrupt.start && p.FetchOffset < log.corrupt.end:
			f.ErrorCode = kerr.CorruptMessage.Code
		default:
			f.LogStartOffset, f.HighWatermark, f.LastStableOffset = log.start, log.end, log.end
			limit := min(int(p.PartitionMaxBytes), int(request.MaxBytes)-total)
			first := sort.Search(len(log.batches), func(i int) bool { return log.batches[i].LastOffset() >= p.FetchOffset })
			for _, batch := range log.batches[first:] {
				if batch.BaseOffset() >= log.corrupt.start && batch.BaseOffset() < log.corrupt.end {
					if len(f.RecordBatches) < limit && log.corrupt.start%2 == 0 { // a broker may also fail the whole read
						f.ErrorCode, f.RecordBatches = kerr.CorruptMessage.Code, nil
					}
					break
				}
				if room := limit - len(f.RecordBatches); len(batch) > room && total+len(f.RecordBatches) > 0 {
					f.RecordBatches = append(f.RecordBatches, batch[:max(room, 0)]...)
					break
				}
				f.RecordBatches = append(f.RecordBatches, batch...)
			}
		}
		result.Partitions, total = append(result.Partitions, f), total+len(f.RecordBatches)
	}
	return result
}

// offsetAt returns the first offset whose timestamp is at least the given one, or -1.
func (l *fakeLog) offsetAt(timestamp int64) int64 {
	for _, batch := range l.batches {
		for r, err := range batch.Records() {
			if err == nil && r.Timestamp >= timestamp {
				return r.Offset
			}
		}
	}
	return -1
}
