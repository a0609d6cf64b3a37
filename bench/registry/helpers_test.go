package registry

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/schemaregistry"
)

const loopback = "127.0.0.1:0"

func check(b testing.TB, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// start starts a broker on a directory. It runs until stop is called or the benchmark ends.
func start(b testing.TB, dir string, withRegistry bool) (broker *gregor.Broker, stop func()) {
	o := gregor.Options{DataDir: dir, Listen: loopback, Logger: slog.New(slog.DiscardHandler)}
	if withRegistry {
		schemaregistry.Listen(loopback)(&o)
	}
	broker, err := gregor.Start(b.Context(), o)
	check(b, err)
	running := broker
	stop = func() {
		if running != nil {
			check(b, running.Close(context.Background()))
			running = nil // frees its memory
		}
	}
	b.Cleanup(stop)
	return broker, stop
}

func createTopic(b *testing.B, broker *gregor.Broker, name string, configs map[string]*string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr()))
	check(b, err)
	defer client.Close()
	_, err = kadm.NewClient(client).CreateTopic(b.Context(), 1, 1, configs, name)
	check(b, err)
}

func dial(b *testing.B, address string) net.Conn {
	conn, err := net.Dial("tcp", address)
	check(b, err)
	b.Cleanup(func() { conn.Close() })
	return conn
}

// avroSchema returns a record whose fields are alternately strings and longs.
func avroSchema(name string, fields int) string {
	list := make([]string, fields)
	for i := range list {
		list[i] = fmt.Sprintf(`{"name":"attribute_number_%d","type":%s}`, i, []string{`"string","default":""`, `"long","default":0`}[i%2])
	}
	return fmt.Sprintf(`{"type":"record","name":%q,"namespace":"com.example","fields":[%s]}`, name, strings.Join(list, ","))
}

// call returns the body of a successful response. With a schema, the method is POST.
func call(client *http.Client, url, schema string) ([]byte, error) {
	var resp *http.Response
	var err error
	if schema == "" {
		resp, err = client.Get(url)
	} else {
		body, _ := json.Marshal(map[string]string{"schema": schema}) // strings cannot fail
		resp, err = client.Post(url, "application/json", bytes.NewReader(body))
	}
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, body)
	}
	return body, err
}

// await repeats an attempt until it succeeds.
func await(b testing.TB, attempt func() error) {
	b.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		err := attempt()
		if err == nil || time.Now().After(deadline) {
			check(b, err)
			return
		}
	}
}

// request is call with retries.
func request(b testing.TB, client *http.Client, url, schema string) (body []byte) {
	b.Helper()
	await(b, func() (err error) {
		body, err = call(client, url, schema)
		return err
	})
	return body
}
