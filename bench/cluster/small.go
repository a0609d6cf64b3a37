//go:build linux

package main

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"flag"
	"fmt"
	"io"
	"log"
	mathrand "math/rand/v2"
	"net/http"
	"net/http/cookiejar"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	smallTime  = flag.Duration("small.time", 2*time.Minute, "how long each load of -what small runs")
	smallLoads = flag.String("small.loads", "", "a regular expression that selects loads of -what small by their names")
)

const smallPartitions = 100

// The ports of the node's HTTP listener and registry, and of the mirror's source, as arguments of address.
const (
	httpPort     = 17
	registryPort = 18
	sourcePort   = 19
)

// smallProperties switches on the optional features. Short retention keeps the floods from filling the disk.
func smallProperties(c *cluster) string {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	c.must(err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	c.must(err)
	public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	c.must(err)
	c.must(os.WriteFile(filepath.Join(c.dir, "private.pem"), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600))
	c.must(os.WriteFile(filepath.Join(c.dir, "public.pem"), pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public}), 0o600))
	c.must(os.Mkdir(filepath.Join(c.dir, "remote"), 0o755))
	return fmt.Sprintf(`gregor.tier=file://%[1]s/remote
rsm.config.compression.enabled=true
rsm.config.encryption.enabled=true
rsm.config.encryption.key.pair.id=main
rsm.config.encryption.key.pairs=main
rsm.config.encryption.key.pairs.main.public.key.file=%[1]s/public.pem
rsm.config.encryption.key.pairs.main.private.key.file=%[1]s/private.pem
remote.log.manager.task.interval.ms=1000
gregor.http.listener=%[2]s
gregor.console.enable=true
gregor.registry.listener=%[3]s
log.retention.check.interval.ms=1000
log.cleaner.backoff.ms=1000
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
`, c.dir, address(httpPort), address(registryPort))
}

// small floods one gregor node, which -memory should limit, with each library in turn. The producers have default settings and use TLS.
// The optional features are in use meanwhile. It fails unless every record is acknowledged.
func small(c *cluster) {
	s := &smallSite{clientSite: newClientSite(c), random: make([]byte, 16<<20)}
	_, _ = mathrand.NewChaCha8([32]byte{}).Read(s.random) // cannot fail
	defer s.close()
	c.createWith("flood", smallPartitions, "segment.bytes=16777216", "retention.bytes=1")
	c.createWith("recompressed", 10, "compression.type=zstd", "segment.bytes=16777216", "retention.bytes=1")
	s.useFeatures()
	for _, load := range []struct {
		name string
		run  func(until time.Time) (acknowledged int64)
	}{
		{"franz-go, records of 10 KB", func(until time.Time) int64 { return s.floodWithFranz("flood", 1, 10_000, until) }},
		{"franz-go, records of 1 KB", func(until time.Time) int64 { return s.floodWithFranz("flood", 1, 1000, until) }},
		{"sarama, records of 1 KB", s.floodWithSarama},
		{"librdkafka", func(until time.Time) int64 { return s.floodWithProgram("librdkafka", until) }},
		{"Java", func(until time.Time) int64 { return s.floodWithProgram("java", until) }},
		{"30 franz-go producers, recompressed to zstd", func(until time.Time) int64 { return s.floodWithFranz("recompressed", 30, 1000, until) }},
	} {
		selected, err := regexp.MatchString(*smallLoads, load.name)
		c.must(err)
		if selected {
			c.report(load.name+": acknowledged", "records", float64(load.run(time.Now().Add(*smallTime))))
		}
	}
}

func (c *cluster) createWith(name string, partitions int32, configs ...string) {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: 1}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	c.createBy(c.clients[1], t)
}

// A smallSite has the clients of small.
type smallSite struct {
	*clientSite
	random []byte
	values atomic.Int64 // the calls of noise
}

// noise returns a value that cannot be compressed, so that the requests are as large as possible.
func (s *smallSite) noise(size int) []byte {
	at := int(s.values.Add(int64(size)) % int64(len(s.random)-size))
	return s.random[at : at+size]
}

func (s *smallSite) floodWithFranz(name string, producers, size int, until time.Time) int64 {
	var acknowledged atomic.Int64
	done := make(chan error)
	for range producers {
		producer := s.connectFranz()
		go func() {
			defer producer.Close()
			for i := 0; time.Now().Before(until); i++ {
				producer.Produce(s.ctx, &kgo.Record{Topic: name, Key: fmt.Append(nil, i), Value: s.noise(size)}, func(_ *kgo.Record, err error) {
					s.must(err)
					acknowledged.Add(1)
				})
			}
			done <- producer.Flush(s.ctx)
		}()
	}
	for range producers {
		s.must(<-done)
	}
	return acknowledged.Load()
}

func (s *smallSite) floodWithSarama(until time.Time) (sent int64) {
	config := sarama.NewConfig()
	config.Net.TLS.Enable = true
	config.Net.TLS.Config = s.tls
	producer, err := sarama.NewAsyncProducer(s.servers, config)
	s.must(err)
	for time.Now().Before(until) {
		select {
		case producer.Input() <- &sarama.ProducerMessage{Topic: "flood", Value: sarama.ByteEncoder(s.noise(1000))}:
			sent++
		case failure := <-producer.Errors():
			s.must(failure)
		}
	}
	s.must(producer.Close()) // returns the errors of the remaining records
	return sent
}

func (s *smallSite) floodWithProgram(library string, until time.Time) (sent int64) {
	const round = 500_000
	var acknowledged atomic.Int64
	producer := s.start(library, observer{produced: func(string, int32, time.Duration) { acknowledged.Add(1) }})
	for time.Now().Before(until) {
		producer.produce(order{topic: "flood", partitions: smallPartitions, count: round, codecs: []string{"default"}})
		sent += round
		s.await(library+" to get every record acknowledged", func() bool { return acknowledged.Load() == sent })
	}
	return sent
}

// useFeatures keeps the optional features busy until the clients are closed.
func (s *smallSite) useFeatures() {
	s.createWith("compacted", 4, "cleanup.policy=compact", "segment.bytes=1048576", "min.cleanable.dirty.ratio=0.1")
	s.createWith("tiered", 1, "remote.storage.enable=true", "segment.bytes=16777216", "local.retention.bytes=1", "retention.bytes=200000000")
	s.createWith("validated", 1, "confluent.value.schema.validation=true", "gregor.schema.validation=payload")
	s.createWith("transactional", 4)
	s.await("the registry", func() bool {
		schema := strings.NewReader(`{"schemaType":"JSON","schema":"{\"type\":\"object\"}"}`)
		resp, err := http.Post("http://"+address(registryPort)+"/subjects/validated-value/versions", "application/json", schema)
		return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
	})
	s.startMirror()

	producer := s.connectFranz(kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	transactional := s.connectFranz(kgo.TransactionalID("small"))
	source, err := kgo.NewClient(kgo.SeedBrokers(address(sourcePort)))
	s.must(err)
	s.repeat("produce", func(round int) error {
		var records []*kgo.Record
		for i := range 2000 {
			event := []byte("{" + s.events[(round*2000+i)%len(s.events)])
			records = append(records, &kgo.Record{Topic: "compacted", Key: fmt.Append(nil, (round*2000+i)%100_000), Value: event})
			records = append(records, &kgo.Record{Topic: "tiered", Value: s.noise(1000)})
		}
		records = append(records, &kgo.Record{Topic: "validated", Value: []byte("\x00\x00\x00\x00\x01{}")})
		return producer.ProduceSync(s.ctx, records...).FirstErr()
	})
	s.repeat("transaction", func(int) error {
		s.must(transactional.BeginTransaction())
		if err := transactional.ProduceSync(s.ctx, &kgo.Record{Topic: "transactional", Value: s.noise(1000)}).FirstErr(); err != nil {
			return err
		}
		return transactional.EndTransaction(s.ctx, kgo.TryCommit)
	})
	s.repeat("produce at the mirror's source", func(int) error {
		return source.ProduceSync(s.ctx, &kgo.Record{Topic: "mirrored", Value: s.noise(500_000)}).FirstErr()
	})
	s.keepPolling(kgo.ConsumerGroup("all"), kgo.ConsumeTopics("flood", "compacted", "mirrored"))
	s.keepPolling(kgo.ShareGroup("shared"), kgo.ConsumeTopics("transactional"))
	s.repeat("read the tier", func(int) error {
		consumer := s.connectFranz(kgo.ConsumeTopics("tiered"))
		defer consumer.Close()
		for range 10 {
			consumer.PollFetches(s.ctx)
		}
		return nil
	})
	browser := s.signIn()
	s.repeat("HTTP", func(int) error {
		for _, path := range []string{"/metrics", "/console/topics", "/console/messages?topic=tiered", "/console/messages?topic=compacted&q=paid"} {
			if err := get(browser, "http://"+address(httpPort)+path); err != nil {
				return err
			}
		}
		return nil
	})
}

// repeat runs a step once a second, and ends the program if it fails.
func (s *smallSite) repeat(what string, step func(round int) error) {
	s.running.Go(func() {
		for round := 0; s.ctx.Err() == nil; round++ {
			if err := step(round); err != nil && s.ctx.Err() == nil {
				s.must(fmt.Errorf("%s: %w", what, err))
			}
			time.Sleep(time.Second)
		}
	})
}

func (s *smallSite) keepPolling(opts ...kgo.Opt) {
	consumer := s.connectFranz(opts...)
	s.running.Go(func() {
		defer consumer.Close()
		for s.ctx.Err() == nil {
			consumer.PollFetches(s.ctx)
		}
	})
}

// gregor runs a command of the server's binary.
func (s *smallSite) gregor(args ...string) []byte {
	out, err := exec.Command(s.command[0], args...).CombinedOutput()
	if err != nil {
		s.must(fmt.Errorf("gregor %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(out)))
	}
	return out
}

// startMirror starts a second cluster without a memory limit, and mirrors it.
func (s *smallSite) startMirror() {
	ready := filepath.Join(s.dir, "source-ready")
	source := exec.Command(s.command[0], "serve", "--data", filepath.Join(s.dir, "source"), "--listen", address(sourcePort), "--ready-file", ready)
	s.must(source.Start())
	s.cleanups = append(s.cleanups, func() error {
		defer source.Wait()
		return source.Process.Kill()
	})
	s.await("the mirror's source", func() bool {
		_, err := os.Stat(ready)
		return err == nil
	})
	s.gregor("topics", "create", "mirrored", "-b", address(sourcePort))
	s.gregor("mirror", "create", "small", "--from", address(sourcePort), "--topics", "mirrored", "-b", address(1))
}

var consoleLink = regexp.MustCompile(`http://\S+`)

func (s *smallSite) signIn() *http.Client {
	jar, err := cookiejar.New(nil)
	s.must(err)
	browser := &http.Client{Jar: jar}
	link := consoleLink.Find(s.gregor("console", "--link", "--data", filepath.Join(s.dir, "1")))
	s.must(get(browser, string(link)))
	return browser
}

func get(browser *http.Client, url string) error {
	resp, err := browser.Get(url)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	if resp.StatusCode >= http.StatusInternalServerError {
		log.Printf("%s: %s", url, resp.Status) // a page has a time limit, which an overloaded machine can exceed
	} else if resp.StatusCode != http.StatusOK || strings.Contains(resp.Request.URL.Path, "sign") {
		return fmt.Errorf("%s: %s at %s", url, resp.Status, resp.Request.URL.Path)
	}
	return err
}
