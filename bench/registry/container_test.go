//go:build linux

package registry

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/bench/internal/memgroup"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/testkit/registrytest"
)

var binaryPath = flag.String("gregor", "", "the binary for TestLimitsInContainer, which must be able to create a control group")

const clients = 32

// A container is a broker in a control group of 256 MiB.
type container struct {
	*testing.T
	registrytest.Client
	address string
	pid     int
	kafka   *kgo.Client
	order   *kgo.Record // of the bystander
}

func freeAddress(t *testing.T) string {
	l, err := net.Listen("tcp", loopback)
	check(t, err)
	defer l.Close()
	return l.Addr().String()
}

func startContainer(t *testing.T) *container {
	group, err := memgroup.New("", 256<<20)
	check(t, err)
	address, registry := freeAddress(t), freeAddress(t)
	command := group.Wrap([]string{*binaryPath, "serve", "--data", t.TempDir(), "--listen", address, "--registry", registry})
	cmd := exec.Command(command[0], command[1:]...)
	check(t, cmd.Start())
	t.Cleanup(func() {
		_, _ = cmd.Process.Kill(), cmd.Wait()
		if group.Killed() {
			t.Error("the kernel has killed the broker")
		}
		check(t, group.Remove())
	})
	request(t, http.DefaultClient, "http://"+registry+"/subjects", "")
	c := &container{T: t, Client: newClient(t, "http://"+registry), address: address, pid: cmd.Process.Pid}
	c.kafka = c.producer(kgo.NoCompression())
	t.Cleanup(c.kafka.Close)
	c.order = c.validated("orders", jsonBody(`{"type":"string"}`), `"`+strings.Repeat("x", 100_000)+`"`)
	return c
}

func (c *container) producer(codec kgo.CompressionCodec) *kgo.Client {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.address), kgo.ProducerBatchMaxBytes(20<<20), kgo.ProducerBatchCompression(codec), kgo.DisableIdempotentWrite())
	check(c.T, err)
	return client
}

// validated creates a topic that validates payloads, and returns a record for it.
func (c *container) validated(topic, body, payload string) *kgo.Record {
	_, err := kadm.NewClient(c.kafka).CreateTopic(c.Context(), 1, 1, payloadValidation, topic)
	check(c.T, err)
	return &kgo.Record{Topic: topic, Value: append(schema.AppendID(nil, int32(c.Register(topic+"-value", body))), payload...)}
}

func (c *container) send(client *kgo.Client, r *kgo.Record) error {
	ctx, cancel := context.WithTimeout(c.Context(), 2*time.Minute)
	defer cancel()
	return client.ProduceSync(ctx, &kgo.Record{Topic: r.Topic, Value: r.Value}).FirstErr()
}

// flood runs all clients at once, while a bystander produces and checks a small schema. Each result must match want.
func (c *container) flood(name, want string, client func(i int) string) {
	results := make(chan string, clients)
	var all sync.WaitGroup
	defer all.Wait()
	for i := range clients {
		all.Go(func() { results <- client(i) })
	}
	var slowest time.Duration
	for done := false; !done; time.Sleep(20 * time.Millisecond) {
		done = len(results) == clients
		began := time.Now()
		c.Must("POST /compatibility/subjects/orders-value/versions", jsonBody(`{}`))
		check(c.T, c.send(c.kafka, c.order))
		slowest = max(slowest, time.Since(began))
	}
	counts := map[string]int{}
	for range clients {
		counts[<-results]++
	}
	for result := range counts {
		if !regexp.MustCompile("^(" + want + ")$").MatchString(result) {
			c.Errorf("%s: got %s, want %s", name, result, want)
		}
	}
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.pid))
	c.Logf("%s: %v; bystander at most %v; %s", name, counts, slowest.Round(time.Millisecond), regexp.MustCompile(`VmHWM.*`).Find(status))
}

// outcome sends a request, and names its result.
func (c *container) outcome(request, body string) string {
	r, err := c.Try(request, body)
	switch {
	case err != nil:
		return err.Error()
	case r.Status == 200:
		return "accepted"
	case strings.Contains(r.Body, "MiB of memory"):
		return "memory"
	case strings.Contains(r.Body, "quarter of the heap"):
		return "full"
	case strings.Contains(r.Body, "50002"):
		return "busy"
	case r.Status == 422:
		return "rejected"
	}
	return r.Body
}

func (c *container) floodRequests(name, want, request, body string) {
	c.flood(name, want+"|memory|busy", func(i int) string { return c.outcome(strings.Replace(request, "CLIENT", fmt.Sprint(i), 1), body) })
}

func (c *container) floodRecords(name, want string, r *kgo.Record) {
	c.flood(name, want, func(int) string {
		client := c.producer(kgo.ZstdCompression())
		defer client.Close()
		switch err := c.send(client, r); {
		case errors.Is(err, kerr.InvalidRecord):
			return "rejected"
		case err != nil:
			return err.Error()
		}
		return "accepted"
	})
}

func TestLimitsInContainer(t *testing.T) {
	if *binaryPath == "" {
		t.Skip("it needs -gregor")
	}
	c := startContainer(t)
	registerReferences(c.Client)
	for i, l := range limits {
		request := fmt.Sprintf("POST /subjects/s%d-CLIENT/versions", i)
		c.floodRequests(l.name+", above", "rejected", request, l.body(l.most+1))
		c.floodRequests(l.name+", at the limit", "accepted", request, l.body(l.most))
	}
	c.floodRequests("subject, above", "rejected", "POST /subjects/"+strings.Repeat("s", 1001)+"/versions", avroBody(`"int"`))
	c.floodRequests("subject, at the limit", "accepted", "POST /subjects/"+strings.Repeat("s", 1000)+"/versions", avroBody(`"int"`))

	for want, n := range map[string]int{"accepted": 100, "rejected": 1000} {
		list := strings.Split(join(n, `{"minLength":%[1]d,"maxLength":%[1]d}`, " "), " ")
		c.Register(want, jsonBody(`{"anyOf":[`+strings.Join(list, ",")+"]}"))
		slices.Reverse(list)
		c.floodRequests("steps", want, "POST /compatibility/subjects/"+want+"/versions", jsonBody(`{"anyOf":[`+strings.Join(list, ",")+"]}"))
	}

	text := func(size int) string { return `"` + strings.Repeat("x", size-7) + `"` }
	values := func(n int) string { return "[" + strings.Repeat("0,", n-2) + "0]" }
	c.floodRecords("payload, above", "rejected", c.validated("a", jsonBody("{}"), text(16<<20+1)))
	c.floodRecords("payload, at the limit", "accepted", c.validated("b", jsonBody("{}"), text(16<<20)))
	c.floodRecords("values, above", "rejected", c.validated("c", jsonBody("{}"), values(500_001)))
	c.floodRecords("values, at the limit, which needs more memory", "rejected", c.validated("d", jsonBody("{}"), values(500_000)))
	large := c.validated("e", jsonBody("{}"), values(200_000))

	for round, want := range []string{"accepted|busy", "accepted|full|busy", "accepted|full|busy"} {
		c.flood("stored schemas", want, func(i int) string {
			name := fmt.Sprintf("fill%d-%d", round, i)
			return c.outcome("POST /subjects/"+name+"/versions", jsonBody(strings.Replace(largeReference, "ddd", name, 1)))
		})
	}
	c.floodRecords("large values, when full", "accepted", large)
	c.floodRequests("a large page", "accepted", "GET /schemas?subjectPrefix=fill&limit=11", "")
	c.floodRequests("all schemas", "rejected", "GET /schemas", "")
	for _, l := range limits[:3] {
		c.floodRequests(l.name+", when full", "accepted", "POST /compatibility/subjects/new/versions", l.body(l.most))
	}
	page, err := json.Marshal(extension.RegistryRequest{Method: "GET", Target: "/schemas?subjectPrefix=fill&limit=11"})
	check(t, err)
	c.flood("a large page over Kafka's protocol", "accepted", func(int) string {
		client, req := c.producer(kgo.NoCompression()), kmsg.NewPtrDescribeClusterRequest()
		defer client.Close()
		req.UnknownTags.Set(uint32(extension.RegistryTag), page)
		resp, err := req.RequestWith(t.Context(), client)
		if err != nil || len(resp.AppendTo(nil)) < 11*len(largeReference) {
			return fmt.Sprint("no page: ", err)
		}
		return "accepted"
	})
}
