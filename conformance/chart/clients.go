//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/gregor-kafka/gregor/internal/security/certs"
)

// secured are the values that use the Secrets of createSecrets.
const secured = "tls: {secretName: gregor-tls}\nauth: {secretName: gregor-users}\n"

// awkward is in every password. It has characters that are special to the shell, JAAS, properties and config providers.
const awkward = ` pa"ss\w,or=d]'$(x) ${env:HOME}#é&`

// createSecrets creates the Secrets with the host names and the users that the manual requires.
func (c *cluster) createSecrets() {
	ca := must(certs.NewCA("ca"))
	cert, key, err := ca.Issue(certs.Leaf{Name: "gregor", Hosts: []string{"*." + serviceName("gregor-headless"), serviceName("gregor")}})
	try(err)
	c.secrets["gregor-tls"] = map[string]string{"tls.crt": string(cert), "tls.key": string(key), "ca.crt": string(ca.CertPEM())}
	c.secrets["gregor-users"] = map[string]string{"admin": awkward + "admin\n", "node": awkward + `node"`, "app": awkward + "app"}
}

// client returns a client of the user app that bootstraps through the client Service.
func (c *cluster) client(opts ...kgo.Opt) *kgo.Client {
	service := c.manifests.find("Service", releaseName).Spec.Ports[0]
	bootstrap := net.JoinHostPort(serviceName(releaseName), strconv.Itoa(service.Port))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(c.secrets["gregor-tls"]["ca.crt"]))
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		host, _, _ := net.SplitHostPort(address)
		if address == bootstrap {
			p, err := c.readyPod()
			if err != nil {
				return nil, &net.OpError{Op: "dial", Net: network, Err: err}
			}
			address = p.address(service.TargetPort)
		}
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		nc, err := c.network.Dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return tls.Client(nc, &tls.Config{RootCAs: roots, ServerName: host}), nil
	}
	user := scram.Auth{User: "app", Pass: c.secrets["gregor-users"]["app"]}
	return must(kgo.NewClient(append(opts, kgo.SeedBrokers(bootstrap), kgo.Dialer(dial), kgo.SASL(user.AsSha512Mechanism()),
		kgo.MetadataMinAge(250*time.Millisecond), kgo.MetadataMaxAge(5*time.Second), kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))...))
}

const (
	topic      = "orders"
	partitions = 6
)

// A verifier produces numbered records until it is stopped.
type verifier struct {
	c            *cluster
	client       *kgo.Client
	stop         context.CancelFunc
	sent         chan int // the number of records, after stop
	acknowledged atomic.Int64
	failed       atomic.Pointer[error]
}

// startVerifier creates the topic and starts an idempotent producer with acks=all.
func (c *cluster) startVerifier() *verifier {
	c.gregor(fmt.Sprintf("topics create %s --partitions %d", topic, partitions))
	c.gregor("acls add app read,write topic:" + topic)
	ctx, stop := context.WithCancel(context.Background())
	v := &verifier{c: c, stop: stop, sent: make(chan int, 1), client: c.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1))}
	go func() {
		n := 0
		for ; ctx.Err() == nil; n++ {
			r := &kgo.Record{Topic: topic, Partition: int32(n % partitions), Value: []byte(strconv.Itoa(n))}
			v.client.Produce(context.Background(), r, func(_ *kgo.Record, err error) {
				v.acknowledged.Add(1)
				if err != nil {
					v.failed.CompareAndSwap(nil, &err)
				}
			})
			time.Sleep(20 * time.Millisecond)
		}
		v.sent <- n
	}()
	v.awaitProgress()
	return v
}

// awaitProgress waits until some more records have been acknowledged.
func (v *verifier) awaitProgress() {
	target := v.acknowledged.Load() + 2*partitions
	await("the producer", func() error {
		if err := v.failed.Load(); err != nil {
			try(fmt.Errorf("producing: %w", *err))
		}
		if n := v.acknowledged.Load(); n < target {
			return fmt.Errorf("%d of %d records are acknowledged", n, target)
		}
		return nil
	})
}

// finish stops the producer. All its records must be acknowledged, and be read once and in order.
func (v *verifier) finish() (sent int) {
	v.awaitProgress()
	v.stop()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	sent = <-v.sent
	try(v.client.Flush(ctx))
	if err := v.failed.Load(); err != nil {
		try(fmt.Errorf("producing: %w", *err))
	}
	for p := range partitions { // these mark the ends, so that a duplicate of the last record is noticed
		try(v.client.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: int32(p)}).FirstErr())
	}
	v.client.Close()
	v.c.verifyRecords(sent)
	return sent
}

// verifyRecords reads the topic, which must have what a verifier has sent.
func (c *cluster) verifyRecords(sent int) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	consumer := c.client(kgo.ConsumeTopics(topic))
	defer consumer.Close()
	read := 0
	for ended := 0; ended < partitions; {
		fetches := consumer.PollFetches(ctx)
		try(ctx.Err())
		for _, r := range fetches.Records() {
			if r.Value == nil {
				ended++
				continue
			}
			want := strconv.Itoa(int(r.Offset)*partitions + int(r.Partition))
			require(string(r.Value) == want, "partition %d, offset %d: got record %s, want %s", r.Partition, r.Offset, r.Value, want)
			read++
		}
	}
	require(read == sent, "%d records were acknowledged, but %d were read", sent, read)
}
