package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// hostileName is markup, a formula and a change of text direction in one.
const hostileName = "=1+1<img src=x onerror=alert(1)>\"'</script><script>alert(2)</script>\u202egnp.exe"

// A shop invents records. The same seed gives the same records.
type shop struct {
	random *rand.Rand
	serial int64
}

func newShop(seed uint64) *shop { return &shop{random: rand.New(rand.NewPCG(seed, 0))} }

func (s *shop) pick(choices ...string) string { return choices[s.random.IntN(len(choices))] }

// record returns a record for one of the shop's topics. A few customers cause much of the traffic, so partitions differ in size.
func (s *shop) record(topic string, at time.Time) *kgo.Record {
	s.serial++
	customer, order := 1000+s.random.IntN(1+s.random.IntN(400)), 9007199254740000+s.serial
	r := &kgo.Record{Topic: topic, Timestamp: at, Key: fmt.Appendf(nil, "customer-%d", customer)}
	switch topic {
	case "orders":
		r.Value = fmt.Appendf(nil, `{"id":%d,"customer":%d,"status":%q,"total":%d.%02d,"currency":"EUR","items":[{"sku":"SKU-%04d","quantity":%d}]}`,
			order, customer, s.pick("placed", "placed", "paid", "paid", "shipped", "cancelled"), 5+s.random.IntN(300), s.random.IntN(100), s.random.IntN(900), 1+s.random.IntN(4))
		r.Headers = []kgo.RecordHeader{{Key: "source", Value: []byte(s.pick("web", "web", "app"))}, {Key: "trace-id", Value: fmt.Appendf(nil, "%016x", s.random.Uint64())}}
	case "payments":
		r.Value = fmt.Appendf(nil, `{"order":%d,"method":%q,"cents":%d}`, order, s.pick("card", "card", "invoice", "wallet"), 500+s.random.IntN(30000))
	case "customers":
		r.Value = fmt.Appendf(nil, `{"id":%d,"country":%q,"tier":%q,"orders":%d}`, customer, s.pick("CZ", "DE", "FR", "PL"), s.pick("standard", "gold"), s.random.IntN(60))
	default:
		r.Value = fmt.Appendf(nil, "GET /products/%d %s %dms", s.random.IntN(900), s.pick("200", "200", "200", "304", "404"), 3+s.random.IntN(90))
	}
	return r
}

// deadLetter returns a record with headers like those of Spring Kafka, and a stack trace in its value.
func deadLetter(topic string) *kgo.Record {
	trace := "shop.ListenerException: Listener failed\n" + strings.Repeat("\tat shop.billing.listener.PaymentListener.onMessage(PaymentListener.java:42)\n", 50) +
		"Caused by: java.lang.IllegalStateException: card declined\n\t... 50 more\n"
	return &kgo.Record{Topic: topic, Value: fmt.Appendf(nil, `{"error":%q}`, trace), Headers: []kgo.RecordHeader{
		{Key: "kafka_dlt-exception-stacktrace", Value: []byte(trace)},
		{Key: "kafka_dlt-original-topic", Value: []byte("payments")},
		{Key: "kafka_dlt-original-partition", Value: []byte{3: 1}},
		{Key: "kafka_dlt-original-offset", Value: []byte{7: 79}},
	}}
}

// hostileRecords returns records that a careless page would run, round or choke on.
func hostileRecords(topic string) (records []*kgo.Record) {
	for _, value := range []string{
		`{"a":9007199254740993,"b":9223372036854775807,"c":-9223372036854775808,"d":18446744073709551615,"e":18446744073709551617}`,
		hostileName,
		fmt.Sprintf(`{%q:%[1]q}`, hostileName),
		"invalid \xff\xfe UTF-8, \x00 and \x1b[31m escapes",
		"שלום, مرحبا \u2067isolated",
		strings.Repeat("[", 10_000) + strings.Repeat("]", 10_000),
		strings.Repeat("W", 10<<20),
	} {
		name := value[:min(len(value), 300)]
		records = append(records, &kgo.Record{Topic: topic, Key: []byte(name), Value: []byte(value), Headers: []kgo.RecordHeader{{Key: name, Value: []byte(name)}}})
	}
	return records
}
