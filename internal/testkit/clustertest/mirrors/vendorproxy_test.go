package mirrors

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// A vendor says how a service differs from Apache Kafka.
type vendor struct {
	name         string
	versions     map[kmsg.Key]int16 // the highest version of an API, or absent
	configs      map[string]string  // replace those of each topic; "" omits a key
	ownTopics    []string
	hidesLogDirs bool
	moreBrokers  int32 // each names itself as the leader of all partitions
	encodes      bool  // it builds batches for each fetch, with changing sizes and codecs
	reachesBack  int64 // by how many offsets those batches start before the fetch offset
}

const absent = -1

// A vendorProxy makes a standalone node look like a vendor's service. Each broker listens on the port that equals its ID.
type vendorProxy struct {
	vendor
	source   *harness.Site
	fetches  atomic.Int64
	replaced atomic.Int64 // an offset whose record gets another value when it is encoded, or 0
	conns    sync.Map
	served   sync.Map // records by topic and offset
}

const firstProxyBroker = 9000

func startProxy(source *harness.Site, v vendor) *vendorProxy {
	p, host := &vendorProxy{vendor: v, source: source}, source.Network.AddHost("vendor")
	source.Cleanup(host.Kill)
	for i := range v.moreBrokers + 1 {
		l, err := host.Listen(source.Context(), "tcp", fmt.Sprint(":", firstProxyBroker+i))
		source.Must(err)
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				go p.serve(conn, firstProxyBroker+i)
			}
		}()
	}
	return p
}

func (p *vendorProxy) disconnect() {
	for conn := range p.conns.Range {
		conn.(net.Conn).Close()
	}
}

func (p *vendorProxy) serve(conn net.Conn, broker int32) {
	p.conns.Store(conn, nil)
	defer conn.Close()
	node := p.source.Connect(p.source.Nodes[0], 9092)
	defer node.Close()
	for size := int32(0); binary.Read(conn, binary.BigEndian, &size) == nil; {
		r := kbin.Reader{Src: make([]byte, size)}
		if _, err := io.ReadFull(conn, r.Src); err != nil {
			return
		}
		req := kmsg.RequestForKey(r.Int16())
		req.SetVersion(r.Int16())
		header := kbin.AppendInt32(nil, r.Int32())
		r.NullableString()
		if req.IsFlexible() {
			kmsg.SkipTags(&r)
		}
		if req.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16() {
			header = append(header, 0)
		}
		if req.ReadFrom(r.Src) != nil {
			return
		}
		resp, err := p.forward(node, req)
		if err != nil {
			return
		}
		p.rewrite(resp, broker)
		_, _ = conn.Write(kbin.AppendBytes(nil, resp.AppendTo(header))) // the next read fails too
	}
}

func (p *vendorProxy) forward(node *peer.Client, req kmsg.Request) (kmsg.Response, error) {
	switch r := req.(type) {
	case *kmsg.ApiVersionsRequest:
		r.UnknownTags = kmsg.Tags{}
	case *kmsg.DescribeClusterRequest:
		r.UnknownTags = kmsg.Tags{}
	case *kmsg.FetchRequest:
		r.UnknownTags = kmsg.Tags{}
		if p.encodes {
			return p.fetchEncoded(node, r)
		}
	}
	return node.Request(p.source.Context(), req, req.GetVersion())
}

// fetchEncoded requires topics with one partition.
func (p *vendorProxy) fetchEncoded(node *peer.Client, req *kmsg.FetchRequest) (kmsg.Response, error) {
	req.SessionEpoch = -1
	resp, err := node.Request(p.source.Context(), req, req.Version)
	if err != nil {
		return nil, err
	}
	for i, t := range resp.(*kmsg.FetchResponse).Topics {
		if part := &t.Partitions[0]; len(part.RecordBatches) > 0 {
			part.RecordBatches = p.encode(t.Topic, part.RecordBatches, req.Topics[i].Partitions[0].FetchOffset)
		}
	}
	return resp, nil
}

func (p *vendorProxy) encode(name string, fetched []byte, offset int64) (set []byte) {
	var records []record.Record
	for earlier := offset - p.reachesBack; earlier < offset; earlier++ {
		if r, ok := p.served.Load([2]any{name, earlier}); ok {
			records = append(records, r.(record.Record))
		}
	}
	for b := range record.Batches(fetched) {
		for r := range b.Records() {
			r = r.Clone()
			if r.Offset > 0 && r.Offset == p.replaced.Load() {
				r.Value = []byte("replaced")
			}
			if r.Offset >= offset {
				records = append(records, r)
				p.served.Store([2]any{name, r.Offset}, r)
			}
		}
	}
	n := int(p.fetches.Add(1))
	for chunk := range slices.Chunk(records, 4+n%3) {
		b := record.NewBuilder(record.BuilderOptions{BaseOffset: chunk[0].Offset, Codec: record.Codec(n % 4)})
		for _, r := range chunk {
			_ = b.Append(r) // the offsets increase
		}
		set = append(set, b.Build()...)
	}
	return set
}

func (p *vendorProxy) rewrite(resp kmsg.Response, broker int32) {
	switch r := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		for i, api := range r.ApiKeys {
			if highest, ok := p.versions[kmsg.Key(api.ApiKey)]; ok {
				r.ApiKeys[i].MaxVersion = highest
			}
		}
		r.ApiKeys = slices.DeleteFunc(r.ApiKeys, func(api kmsg.ApiVersionsResponseApiKey) bool { return api.MaxVersion == absent })
	case *kmsg.MetadataResponse:
		r.Brokers = nil
		for i := range p.moreBrokers + 1 {
			r.Brokers = append(r.Brokers, kmsg.MetadataResponseBroker{NodeID: firstProxyBroker + i, Host: "vendor", Port: firstProxyBroker + i})
		}
		for _, t := range r.Topics {
			for i := range t.Partitions {
				t.Partitions[i].Leader = broker
			}
		}
	case *kmsg.FindCoordinatorResponse:
		r.NodeID = broker
		for i := range r.Coordinators {
			r.Coordinators[i].NodeID = broker
		}
	case *kmsg.DescribeConfigsResponse:
		for i := range r.Resources {
			r.Resources[i].Configs = p.rewriteConfigs(r.Resources[i].Configs)
		}
	case *kmsg.DescribeLogDirsResponse:
		if p.hidesLogDirs {
			*r = kmsg.DescribeLogDirsResponse{Version: r.Version, ErrorCode: kerr.ClusterAuthorizationFailed.Code}
		}
	}
}

func (p *vendorProxy) rewriteConfigs(all []kmsg.DescribeConfigsResponseResourceConfig) (kept []kmsg.DescribeConfigsResponseResourceConfig) {
	for _, c := range all {
		value, replaces := p.configs[c.Name]
		if replaces {
			c.Value = &value
		}
		if !replaces || value != "" {
			kept = append(kept, c)
		}
	}
	return kept
}
