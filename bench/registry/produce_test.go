//go:build linux

package registry

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/cputime"
)

const (
	produceVersion   = 8
	batchBytes       = 16 << 10 // the default of batch.size
	requestsPerRound = 32
	payloadFields    = 10
)

func buildBatch(b *testing.B, codec record.Codec, records []record.Record) []byte {
	builder := record.NewBuilder(record.BuilderOptions{Codec: codec})
	for i, r := range records {
		r.Offset, r.Timestamp = int64(i), time.Now().UnixMilli()
		check(b, builder.Append(r))
	}
	return builder.Build()
}

func produceFrame(topic string, batch []byte) []byte {
	req := &kmsg.ProduceRequest{Version: produceVersion, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
	}}}
	return kmsg.NewRequestFormatter().AppendRequest(nil, req, 0)
}

// produce sends count requests at once, and checks their responses.
func produce(b *testing.B, conn net.Conn, frames []byte, count int) {
	_, err := conn.Write(frames)
	check(b, err)
	for range count {
		var header [8]byte // the size and the correlation ID
		_, err = io.ReadFull(conn, header[:])
		check(b, err)
		body := make([]byte, binary.BigEndian.Uint32(header[:])-4)
		_, err = io.ReadFull(conn, body)
		check(b, err)
		resp := kmsg.ProduceResponse{Version: produceVersion}
		check(b, resp.ReadFrom(body))
		check(b, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
	}
}

// avroValue returns a value of about size bytes, for the schema with the ID 1.
func avroValue(rng *rand.Rand, size int) []byte {
	value := []byte{0, 0, 0, 0, 1}
	length := (size-len(value))/(payloadFields/2) - 4
	for range payloadFields / 2 {
		value = binary.AppendVarint(value, int64(length))
		for range length {
			value = append(value, byte('a'+rng.IntN(8)))
		}
		value = binary.AppendVarint(value, rng.Int64N(1<<20))
	}
	return value
}

// BenchmarkProduce compares the CPU time of topics with and without validation to that of a broker without a registry. It
// subtracts the time of the client's thread.
func BenchmarkProduce(b *testing.B) {
	for _, codec := range []record.Codec{record.None, record.Zstd} {
		for _, size := range []int{100, 1000} {
			b.Run(fmt.Sprintf("%v/%dB", codec, size), func(b *testing.B) { benchmarkProduce(b, codec, size) })
		}
	}
}

func benchmarkProduce(b *testing.B, codec record.Codec, size int) {
	rng, records := rand.New(rand.NewPCG(1, 1)), make([]record.Record, batchBytes/size)
	for i := range records {
		records[i].Value = avroValue(rng, size)
	}
	batch := buildBatch(b, codec, records)
	without, _ := start(b, b.TempDir(), false)
	with, _ := start(b, b.TempDir(), true)
	const validation = "confluent.value.schema.validation"
	loads := []*struct {
		topic   string
		broker  *gregor.Broker
		configs map[string]*string
		conn    net.Conn
		frames  []byte
		cpu     time.Duration
	}{
		{topic: "off", broker: without},
		{topic: "other", broker: with},
		{topic: "id", broker: with, configs: map[string]*string{validation: new("true")}},
		{topic: "payload", broker: with, configs: map[string]*string{validation: new("true"), "gregor.schema.validation": new("payload")}},
	}
	for _, l := range loads {
		createTopic(b, l.broker, l.topic, l.configs)
		request(b, http.DefaultClient, with.RegistryURL()+"/subjects/"+l.topic+"-value/versions", avroSchema("Order", payloadFields))
		l.conn, l.frames = dial(b, l.broker.Addr()), bytes.Repeat(produceFrame(l.topic, batch), requestsPerRound)
		produce(b, l.conn, l.frames, requestsPerRound)
	}
	for b.Loop() {
		for _, i := range rng.Perm(len(loads)) {
			l, used := loads[i], cputime.Used()
			client := cputime.OfThread(func() { produce(b, l.conn, l.frames, requestsPerRound) })
			l.cpu += cputime.Used() - used - client
		}
	}
	b.ReportMetric(float64(loads[0].cpu.Microseconds())/float64(b.N*requestsPerRound), "µs/batch-off")
	for _, l := range loads[1:] {
		b.ReportMetric(l.cpu.Seconds()/loads[0].cpu.Seconds(), l.topic+"/off")
	}
}
