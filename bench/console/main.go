// Command console measures what a search and a live tail in the web console cost a producer.
//
// It starts gregor serve with its console, and sends one 1 KiB record per millisecond, in turns with nothing else running, with
// the console at work, and with a plain consumer that reads the searched topic. The search finds nothing, so it reads at full speed.
//
//	go -C bench run ./console -gregor ../gregor
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/cookiejar"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const searchedRecords = 1 << 20

func main() {
	gregor := flag.String("gregor", "../gregor", "the `binary`")
	port := flag.Int("port", 19400, "the first of two free loopback `ports`")
	rounds := flag.Int("rounds", 5, "`turns` of 2,000 records")
	flag.Parse()
	if err := run(*gregor, *port, *rounds); err != nil {
		log.Fatal(err)
	}
}

func run(gregor string, port, rounds int) error {
	dir, err := os.MkdirTemp("", "gregor-console")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	broker, web := fmt.Sprint("127.0.0.1:", port), fmt.Sprint("127.0.0.1:", port+1)
	serve := exec.Command(gregor, "serve", "--data", dir, "--listen", broker, "--http", web)
	if err := serve.Start(); err != nil {
		return err
	}
	defer func() { serve.Process.Kill(); serve.Wait() }()
	producer, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.AllowAutoTopicCreation(), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordDeliveryTimeout(time.Minute))
	if err != nil {
		return err
	}
	defer producer.Close()
	value := bytes.Repeat([]byte("0123456789abcdef"), 64)
	if err := fill(producer, value); err != nil {
		return err
	}
	link, err := exec.Command(gregor, "console", "--link", "--data", dir).Output()
	if err != nil {
		return fmt.Errorf("gregor console --link: %w", err)
	}
	jar, _ := cookiejar.New(nil) // never fails
	get := func(url string) load {
		return func(ctx context.Context) error { return read(ctx, &http.Client{Jar: jar}, url) }
	}
	if err := get(strings.TrimSpace(string(link)))(context.Background()); err != nil {
		return err
	}
	cases := []struct {
		name  string
		loads []load
	}{
		{"alone", nil},
		{"a tail", []load{get("http://" + web + "/console/tail?topic=live&format=events")}},
		{"a search and a tail", []load{
			get("http://" + web + "/console/messages?topic=old&q=missing&format=json"), get("http://" + web + "/console/tail?topic=live&format=events"),
		}},
		{"a plain consumer", []load{func(ctx context.Context) error {
			return exec.CommandContext(ctx, gregor, "consume", "old", "-b", broker, "--from", "beginning", "--to-end").Run()
		}}},
	}
	latencies := make([][]time.Duration, len(cases))
	for range rounds {
		for i, c := range cases {
			measured, err := measure(producer, value, c.loads)
			if err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
			latencies[i] = append(latencies[i], measured...)
		}
	}
	for i, c := range cases {
		slices.Sort(latencies[i])
		n := len(latencies[i])
		p99 := latencies[i][n*99/100]
		fmt.Printf("%-20s p50 %v, p99 %v, %.2fx\n", c.name, latencies[i][n/2].Round(time.Microsecond), p99.Round(time.Microsecond),
			float64(p99)/float64(latencies[0][n*99/100]))
	}
	return nil
}

// fill writes the records that the search reads, and creates the topic of the measured records.
func fill(producer *kgo.Client, value []byte) error {
	var first kgo.FirstErrPromise
	producer.Produce(context.Background(), &kgo.Record{Topic: "live", Value: value}, first.Promise())
	for range searchedRecords {
		producer.Produce(context.Background(), &kgo.Record{Topic: "old", Value: value}, first.Promise())
	}
	return first.Err()
}

// A load is repeated while the producer is measured.
type load func(context.Context) error

func measure(producer *kgo.Client, value []byte, loads []load) (latencies []time.Duration, _ error) {
	ctx, stop := context.WithCancelCause(context.Background())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop(nil)
	for _, l := range loads {
		running.Go(func() {
			for ctx.Err() == nil {
				if err := l(ctx); err != nil {
					stop(err)
				}
			}
		})
	}
	for range 2000 {
		time.Sleep(time.Millisecond)
		start := time.Now()
		if err := producer.ProduceSync(ctx, &kgo.Record{Topic: "live", Value: value}).FirstErr(); err != nil {
			return nil, errors.Join(err, context.Cause(ctx))
		}
		latencies = append(latencies, time.Since(start))
	}
	return latencies, context.Cause(ctx)
}

func read(ctx context.Context, client *http.Client, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", request.URL.Path, response.Status)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}
